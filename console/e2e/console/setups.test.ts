// The main paths of the console with TLS and a client certificate, with signed tokens, and in Firefox.

import type { BrowserContext, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { faultsOf, launch, launchFirefox } from "../browser.ts";
import { Api, passwordOf } from "./api.ts";
import { editor, item, options, retype, seeDifference, seeRows } from "./browsing.ts";
import { Cluster, freeUrls } from "./cluster.ts";
import { addUsers } from "./data.ts";
import { allowChanges, FAILED_CALL, logIn, press, see, submit } from "./harness.ts";
import { Secrets } from "./secrets.ts";

interface Setup {
  firefox?: true;
  /** The subject of the client's certificate. Without one there is no TLS. */
  subject?: string;
  /** Without tokens, authentication is off. */
  tokens?: "simple" | "jwt";
}

/** With users, a certificate must have no common name. */
const NAMELESS = "/O=operators";

const SETUPS: [string, Setup][] = [
  ["Chromium with a client certificate", { subject: "/CN=client" }],
  ["Chromium with a client certificate and JWT", { subject: NAMELESS, tokens: "jwt" }],
  ["Firefox with a client certificate and JWT", { firefox: true, subject: NAMELESS, tokens: "jwt" }],
];

/** Gives a group of tests one member and one page, which stays logged in. Any fault of the page fails a test. */
function useSetup({ firefox, subject, tokens }: Setup) {
  const world = {} as { api: Api; page: Page };
  let cluster: Cluster;
  let context: BrowserContext;
  let faults: string[];

  beforeAll(async () => {
    cluster = new Cluster();
    const secrets = new Secrets(cluster.folder);
    // The tests' own client has a port without TLS.
    const [own, peer, served] = (await freeUrls(3)) as [string, string, string];
    const origin = subject ? served.replace("http:", "https:") : served;
    cluster.add("m1", own, [
      "--name=m1",
      `--listen-client-urls=${own},${origin}`,
      `--advertise-client-urls=${origin}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=m1=${peer}`,
      ...(subject ? secrets.tls(subject) : []),
      ...(tokens === "jwt" ? secrets.jwt() : []),
    ]);
    await cluster.ready();
    world.api = new Api(own);
    if (tokens) {
      await addUsers(world.api);
      await world.api.call("auth/enable");
      await world.api.logIn("root");
      expect(world.api.token.split(".")).toHaveLength(tokens === "jwt" ? 3 : 2);
    }
    context = firefox
      ? await launchFirefox(subject && secrets.forFirefox())
      : await (await launch()).newContext(subject ? secrets.forChromium(origin) : {});
    context.setDefaultTimeout(30_000);
    world.page = await context.newPage();
    faults = faultsOf(world.page, origin);
    await world.page.goto(`${origin}/console/`);
  });
  beforeEach(() => () => expect(faults.splice(0).filter((fault) => !FAILED_CALL.test(fault))).toEqual([]));
  afterAll(async () => {
    await context?.browser()?.close();
    await cluster.end();
  });
  return world;
}

// The tests of a setup are one visit, so each needs the first.
describe.each(SETUPS)("%s", (_, setup) => {
  const world = useSetup(setup);
  async function go(hash: string): Promise<Page> {
    await world.page.evaluate((hash) => (location.hash = hash), hash);
    return world.page;
  }

  test("the console opens, after a log-in if there are users", async () => {
    const { page } = world;
    if (setup.tokens) {
      await logIn(page, "root", "wrong");
      await see(page.getByRole("alert"), "Authentication failed");
      await logIn(page, "root");
      await see(page, "Log out root");
    }
    await allowChanges(page);
  });

  test("a key is found in the tree, edited and saved", async () => {
    for (const key of ["/app/motd", "/other/key"]) await world.api.put(key, "Hello");
    const page = await go("#/keys?prefix=/");
    await item(page, "app/").click();
    await item(page, "motd").click();
    await see(editor(page, "Value"), "Hello");
    await press(page, "Edit");
    await retype(page, "Grüße");
    await press(page, "Save");
    await see(editor(page, "Value"), "Grüße");
    expect(await world.api.get("/app/motd")).toBe("Grüße");
  });

  test("a watch shows changes", async () => {
    const page = await go("#/watch?prefix=/live/");
    await see(page, "Watching");
    await world.api.put("/live/a", "one");
    await see(page.getByRole("option"), "/live/a");
  });

  test("an old value is restored from the history", async () => {
    for (const value of ["red", "green", "blue"]) await world.api.put("/app/colour", value);
    const page = await go("#/keys?key=/app/colour&view=history");
    await options(page, "Revisions").getByText("version 2").click();
    await seeDifference(page, "red", "green");
    await press(page, "Restore this value");
    await seeRows(page, "What will happen", ["/app/colour"]);
    await submit(page, "Restore");
    await expect.poll(() => world.api.get("/app/colour")).toBe("green");
    await page.getByRole("dialog").waitFor({ state: "hidden" });
  });

  test("the members are listed, and a learner is added", async () => {
    const page = await go("#/members");
    await see(page.getByRole("row", { name: /^m1 / }), /^leader$/);
    const [peer, client] = (await freeUrls(2)) as [string, string];
    await press(page, "Add a member");
    await submit(page, "Add as learner", { Name: "m2", "Peer URL": peer, "Client URL": client });
    await see(page, "Now start m2");
    await press(page, "Close");
    await see(page.getByRole("row"), "never started");
  });

  if (setup.tokens)
    test("a role is added, and the user logs out", async () => {
      const page = await go("#/access");
      await press(page, "Add a role");
      await submit(page, "Add", { Name: "billing" });
      if (setup.tokens === "jwt") {
        await see(page, "every change of users or roles ends them");
        await page.getByLabel("Password").fill(passwordOf("root"));
        await press(page, "Log in");
      }
      await see(page.getByRole("table", { name: "Roles" }), "billing");
      await press(page, "Log out root");
      await see(page, "As a user of the cluster");
    });
});

describe("with users, and a certificate that has a common name", () => {
  const world = useSetup({ subject: "/CN=client", tokens: "simple" });

  test("the page says which certificate it needs", async () => {
    await see(world.page.getByRole("alert"), "Use a client certificate without a common name");
  });
});
