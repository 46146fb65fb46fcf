// Gives a group of tests a browser and a cluster. Any fault of a page fails its test.
//
// PAGES is a folder that `vite build` has written. Its files replace those in the server's binary.

import { join } from "node:path";
import type { Browser, BrowserContext, BrowserContextOptions, Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, inject } from "vitest";
import { faultsOf, launch } from "../browser.ts";
import { Api, passwordOf } from "./api.ts";
import { startCluster, type Cluster } from "./cluster.ts";
import { addUsers } from "./data.ts";

export { audit } from "../browser.ts";

/** Chromium logs each call that fails, also if the page handles it. */
export const FAILED_CALL = /^(Failed to load resource|WebSocket connection).*\/v3\//;

export interface World {
  /** Calls m1, as root if authentication is on. */
  api: Api;
  /** Only with `own`. */
  cluster: Cluster;
  open: (hash?: string, options?: BrowserContextOptions & { user?: string }) => Promise<Page>;
}

/** With `own`, the tests get an empty cluster of that size, with `flags`, instead of the shared one. */
export function useWorld({ auth = false, own = 0, flags = [] as string[] } = {}): World {
  const world = {} as World;
  const faults: string[][] = [];
  let browser: Browser;

  beforeAll(async () => {
    browser = await launch();
    if (own) world.cluster = await startCluster(own, flags);
    world.api = new Api(own ? world.cluster.url : inject("url"));
    if (!auth) return;
    if (own) await addUsers(world.api);
    await world.api.call("auth/enable");
    await world.api.logIn("root");
  });

  afterEach(async ({ task }) => {
    const found = faults.splice(0).flat();
    for (const context of browser.contexts()) {
      if (task.result?.state === "fail")
        console.log(JSON.stringify(await context.pages()[0]?.innerText("body")));
      await context.close();
    }
    expect(found.filter((fault) => !FAILED_CALL.test(fault))).toEqual([]);
  });

  afterAll(async () => {
    await browser.close();
    if (own) await world.cluster.end();
    else if (auth) await world.api.call("auth/disable");
  });

  world.open = async (hash = "", { user, ...options } = {}) => {
    const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
    context.setDefaultTimeout(30_000);
    if (process.env.PAGES) await replacePages(context, process.env.PAGES);
    const page = await context.newPage();
    faults.push(faultsOf(page, world.api.url));
    await page.goto(`${world.api.url}/console/${hash}`);
    if (user) await logIn(page, user);
    await page.locator(user ? "main h1" : "h1").waitFor();
    return page;
  };
  return world;
}

export async function logIn(page: Page, user: string, password = passwordOf(user)) {
  const dialog = page.getByRole("dialog", { name: "Log in" });
  await dialog.getByLabel("User").fill(user);
  await dialog.getByLabel("Password").fill(password);
  await press(dialog, "Log in");
}

export const press = (within: Page | Locator, name: string) =>
  within.getByRole("button", { name, exact: true }).click();
export const allowChanges = (page: Page) => press(page, "Read-only");

/** Waits until a text is visible. */
export const see = (within: Page | Locator, text: string | RegExp) =>
  within.getByText(text).filter({ visible: true }).first().waitFor();

/** Fills the fields of the dialog that has this button, by their labels, and presses it. */
export async function submit(page: Page, action: string, fields: Record<string, string> = {}) {
  const dialog = page
    .getByRole("dialog")
    .filter({ has: page.getByRole("button", { name: action, exact: true }) });
  for (const [label, text] of Object.entries(fields))
    await dialog.getByLabel(new RegExp(`^\\s*${label}`)).fill(text);
  await press(dialog, action);
}

async function replacePages(context: BrowserContext, folder: string) {
  // A document that did not come from the network needs this to open a WebSocket to loopback.
  await context.grantPermissions(["local-network-access"]);
  await context.route("**/lab/{assets/*,icon.svg}", (route) =>
    route.fulfill({ path: join(folder, route.request().url().split("/lab/")[1]!) }),
  );
  await context.route("**/console/", async (route) => {
    const name = "content-security-policy";
    const headers = { [name]: (await route.fetch()).headers()[name]! };
    await route.fulfill({ path: join(folder, "console.html"), headers });
  });
}
