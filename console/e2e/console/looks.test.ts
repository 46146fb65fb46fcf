// Every page with data on it: axe finds nothing, and nothing is wider than the window.
//
// SCREENSHOTS names a folder for a picture of each view. PICTURES names one for those of the manual:
// `npm run console-pictures`.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { enqueue } from "./data.ts";
import { audit, see, useWorld } from "./harness.ts";

const world = useWorld({ auth: true });
const leases: string[] = [];

const MANUAL = ["keys-light", "members-dark"];
const LOOKS = {
  light: { colorScheme: "light", width: 1280, print: "normal" },
  dark: { colorScheme: "dark", width: 1280, print: "normal" },
  phone: { colorScheme: "light", width: 390, print: "normal" },
  large: { colorScheme: "dark", width: 1280, print: "large" },
} as const;

/** For each page its parameters, and what brings its data into view. */
const VIEWS: Record<string, [query: string, prepare: (page: Page) => Promise<unknown>]> = {
  keys: ["key=/registry/pods/shop/cart-0", (page) => see(page, "containerPort")],
  search: ["prefix=/registry/&q=checkout", openFirst],
  changes: ["prefix=/app/", openFirst],
  snapshots: ["", (page) => see(page, "snapshot save")],
  watch: ["prefix=/jobs/", showEvents],
  leases: [
    "",
    (page) =>
      page
        .getByRole("option", { name: "/services/" })
        .first()
        .click()
        .then(() => see(page, "Granted for")),
  ],
  locks: ["", (page) => see(page, "leads")],
  members: ["", (page) => see(page, "may fail")],
  activity: ["", (page) => see(page.getByRole("table", { name: "Largest" }), "/bulk/")],
  maintenance: ["", (page) => see(page, "The history reaches")],
  access: ["user=bob&key=/registry/pods/shop/cart-0", (page) => see(page, "May read")],
};

beforeAll(async () => {
  for (const node of [1, 2, 3]) {
    const lease = await world.api.grant(node * 1200);
    leases.push(lease);
    await enqueue(world.api, "/services/migration", lease);
    await enqueue(world.api, "/services/scheduler", lease, `node-${node}`);
  }
});

afterAll(async () => {
  for (const ID of leases) await world.api.call("lease/revoke", { ID });
});

test("the views here are all that the navigation has", async () => {
  const page = await world.open("", { user: "root" });
  const links = page.getByRole("navigation", { name: "Pages" }).locator("a[href^='#']");
  expect(await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")!.slice(2)))).toEqual(
    Object.keys(VIEWS),
  );
});

test.each(Object.entries(VIEWS))(
  "%s in both themes, on a phone and in large print",
  async (name, [query, prepare]) => {
    const page = await world.open(`#/${name}?${query}`, { user: "root" });
    await prepare(page);
    for (const [look, { colorScheme, width, print }] of Object.entries(LOOKS)) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      await page.evaluate((print) => (document.documentElement.dataset.print = print), print);
      if (print === "normal") expect.soft(await audit(page), look).toEqual([]);
      await photograph(page, `${name}-${look}`);
      const excess = () =>
        page.locator("html, main").evaluateAll((all) => all.map((box) => box.scrollWidth - box.clientWidth));
      await expect.poll(excess, { message: look }).toEqual([0, 0]);
    }
  },
);

async function showEvents(page: Page) {
  await see(page, "Watching");
  for (const state of ["queued", "running", "done"]) {
    for (const job of ["invoices", "reindex"])
      await world.api.put(`/jobs/${job}`, JSON.stringify({ state, worker: "node-2" }));
  }
  await see(page, "6 of 6 events");
  await openFirst(page);
}

async function openFirst(page: Page) {
  await page.getByRole("listbox").getByRole("option").first().click();
  await page.locator(".cm-line").first().waitFor();
}

async function photograph(page: Page, name: string) {
  const { SCREENSHOTS, PICTURES } = process.env;
  if (SCREENSHOTS) await page.screenshot({ path: join(SCREENSHOTS, `${name}.png`) });
  if (!PICTURES || !MANUAL.includes(name)) return;
  // The charts begin empty, and gain a point with each reading.
  for (let reading = 0; reading < 6; reading++) await page.waitForResponse("**/maintenance/status");
  const devtools = await page.context().newCDPSession(page);
  const { data } = await devtools.send("Page.captureScreenshot", { format: "webp", quality: 88 });
  writeFileSync(join(PICTURES, `console-${name}.webp`), data, "base64");
}
