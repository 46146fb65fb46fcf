// Log-in, rights, the read-only switch, users and roles.

import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { prefixRange } from "../../src/console/api/bytes.ts";
import { Api, passwordOf } from "./api.ts";
import { editor, retype, seeRows } from "./browsing.ts";
import { enqueue } from "./data.ts";
import { allowChanges, audit, logIn, press, see, submit, useWorld } from "./harness.ts";

describe("with authentication", () => {
  const world = useWorld({ auth: true });

  test("a link survives the log-in, and the token is stored nowhere", async () => {
    const page = await world.open("#/members");
    await logIn(page, "alice", "wrong");
    await see(page, /invalid user ID or password.\s+Check both/);
    expect(await audit(page)).toEqual([]);
    const [response] = await Promise.all([page.waitForResponse("**/authenticate"), logIn(page, "alice")]);
    const { token } = await response.json();
    await see(page, "One member may fail");
    const stored = [
      await page.context().storageState({ indexedDB: true }),
      await page.evaluate(() => ({ ...sessionStorage })),
      page.url(),
    ];
    expect(JSON.stringify(stored)).not.toContain(token);
    await press(page, "Log out alice");
    await see(page, "Log in to Tenet");
    expect(await page.locator("main").count()).toBe(0);
  });

  test("a user of one prefix starts there, and is offered only what its roles allow", async () => {
    const [own, other] = [await world.api.grant(900), await world.api.grant(900)];
    await enqueue(world.api, "/app/lock", own);
    await enqueue(world.api, "/access/lock", other);
    const page = await world.open("#/watch", { user: "alice" });
    const visit = (name: string) =>
      page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name }).click();
    await see(page, "Watching");
    expect(await page.getByLabel("Under").inputValue()).toBe("/app/");
    await page.getByLabel("Under").fill("/registry/");
    await page.keyboard.press("Enter");
    await see(page, /Permission denied.\s+Your roles/);

    for (const name of ["Locks", "Leases"]) {
      await visit(name);
      await see(page.locator("h1"), name);
      await see(page, "/app/lock");
      expect(await page.innerText("main")).not.toContain("/access/lock");
    }
    await visit("Members");
    await see(page, "One member may fail");
    expect(await page.innerText("body")).not.toMatch(/Add a member|Make leader|Maintenance/);
    await visit("Access");
    await see(page, /read and write\s+keys under \/app\//);
    expect(await page.innerText("main")).not.toContain("bob");
    await page.evaluate(() => (location.hash = "#/maintenance"));
    await see(page, "This page needs the role root");
    for (const ID of [own, other]) await world.api.call("lease/revoke", { ID });
  });

  test("a token that ends is replaced without losing the view", async () => {
    const page = await world.open("#/access?key=/registry/pods/x", { user: "bob" });
    await see(page, "May read, by pods");
    await world.api.call("auth/user/changepw", { name: "bob", password: passwordOf("bob") });
    await see(page, "Your token is no longer valid");
    await submit(page, "Log in", { Password: passwordOf("bob") });
    await page.getByLabel("as a prefix").check();
    await see(page, "May not write all of it");
  });

  test("behind the log-in the page has no values, and a draft outlasts it", async () => {
    const page = await world.open("#/keys?key=/app/motd", { user: "alice" });
    await allowChanges(page);
    await press(page, "Edit");
    await retype(page, "my draft");
    await world.api.call("auth/user/changepw", { name: "alice", password: passwordOf("alice") });
    await see(page, "Your token is no longer valid");
    expect(await page.getByText(/on Sunday|my draft|motd/).count()).toBe(0);
    await submit(page, "Log in", { Password: passwordOf("alice") });
    await see(editor(page, "New value"), "my draft");
  });

  test.each(["a log-out", "a reload"])("%s ends the token", async (how) => {
    const page = await world.open();
    const [response] = await Promise.all([page.waitForResponse("**/authenticate"), logIn(page, "alice")]);
    const alice = Object.assign(new Api(world.api.url), { token: (await response.json()).token });
    await see(page, "motd");
    expect(await alice.get("/app/motd")).toContain("Sunday");
    await (how === "a reload" ? page.reload() : press(page, "Log out alice"));
    await expect.poll(() => alice.get("/app/motd").catch(String)).toContain("invalid auth token");
  });

  test("a user without a password is not offered one, nor told that it was saved", async () => {
    const name = "machine";
    await world.api.call("auth/user/add", { name, password: "old" });
    onTestFinished(async () => void (await world.api.call("auth/user/delete", { name })));
    const page = await world.open("#/access", { user: "root" });
    await allowChanges(page);
    await press(page, "Edit the user machine");
    await world.api.call("auth/user/delete", { name });
    await world.api.call("auth/user/add", { name, options: { no_password: true } });
    await submit(page, "Save", { Password: "new", Repeat: "new" });
    await see(page, "machine cannot have a password");
    await see(page, "delete the user and add it again");
    expect(await page.getByLabel("Password").count()).toBe(0);
  });

  test("a watch keeps its prefix and its events when another permission is granted", async () => {
    const page = await world.open("#/watch", { user: "alice" });
    await see(page, "Watching");
    await world.api.put("/app/granted", "before");
    await see(page, "1 of 1 event");
    await world.api.call("auth/role/grant", { name: "app", perm: prefixRange("/a/") });
    onTestFinished(async () => {
      await world.api.call("auth/role/revoke", { role: "app", ...prefixRange("/a/") });
    });
    await page.getByLabel("What you may read").waitFor();
    await world.api.call("kv/deleterange", prefixRange("/app/granted"));
    await seeRows(page, "Events", ["deleted /app/granted", "created /app/granted"]);
    expect(await page.getByLabel("Under").inputValue()).toBe("/app/");
  });

  test("users and roles that the page makes have the rights that it says", async () => {
    const page = await world.open("#/access", { user: "root" });
    await allowChanges(page);
    await press(page, "Add a role");
    await submit(page, "Add", { Name: "billing" });
    await press(page, "Grant to billing");
    await press(page, "Write");
    expect(await audit(page)).toEqual([]);
    await submit(page, "Grant", { Prefix: "/billing/" });
    await see(page.getByRole("table", { name: "Roles" }), "keys under /billing/");
    await press(page, "Add a user");
    await page.getByRole("checkbox", { name: "billing" }).check();
    await submit(page, "Save", { Name: "carol", Password: "first", Repeat: "frist" });
    await see(page, "The passwords differ");
    expect(await audit(page)).toEqual([]);
    await submit(page, "Save", { Repeat: "first" });
    await press(page, "Edit the user carol");
    await submit(page, "Save", { Password: passwordOf("carol"), Repeat: passwordOf("carol") });

    await page.getByRole("link", { name: "carol" }).click();
    await see(page, "What may carol do?");
    await page.getByLabel("Key to check").fill("/billing/1");
    await see(page, "May write, by billing");
    await see(page, "May not read");
    const carol = new Api(world.api.url);
    await carol.logIn("carol");
    await carol.put("/billing/1", "");
    await expect(carol.get("/billing/1")).rejects.toThrow("permission denied");

    await press(page, "Revoke keys under /billing/ from billing");
    await see(page, "at once for carol");
    await submit(page, "Revoke");
    await see(page, "May not write");
    await expect(carol.put("/billing/1", "")).rejects.toThrow("permission denied");
    for (const name of ["Delete the role billing", "Delete the user carol"]) {
      await press(page, name);
      await submit(page, "Delete");
      await page.getByRole("button", { name }).waitFor({ state: "detached" });
    }
    await expect(carol.logIn("carol")).rejects.toThrow("authentication failed");
  });
});

describe.each([false, true])("when someone else was quicker, with authentication %s", (auth) => {
  const world = useWorld({ auth });
  const rolesOfDave = async () =>
    (await world.api.call<{ roles?: string[] }>("auth/user/get", { name: "dave" })).roles;
  const giveDave = (role: string) => world.api.call("auth/user/grant", { user: "dave", role });
  const permissions = async () =>
    (await world.api.call<{ perm?: object[] }>("auth/role/get", { role: "logs" })).perm;
  const permit = (permType: string) =>
    world.api.call("auth/role/grant", { name: "logs", perm: { permType, ...prefixRange("/logs/") } });

  beforeEach(async () => {
    await world.api.call("auth/user/add", { name: "dave", password: passwordOf("dave") });
    await world.api.call("auth/role/add", { name: "logs" });
  });

  afterEach(() =>
    Promise.allSettled([
      world.api.call("auth/user/delete", { name: "dave" }),
      world.api.call("auth/role/delete", { role: "logs" }),
    ]),
  );

  async function open() {
    const page = await world.open("#/access", auth ? { user: "root" } : {});
    await allowChanges(page);
    const row = (name: string) => page.getByRole("row", { name: RegExp(`^${name} `) });
    return { page, dave: row("dave"), logs: row("logs") };
  }

  test("the roles of a user are merged, and it is deleted only as it was seen", async () => {
    const { page, dave } = await open();
    await press(page, "Edit the user dave");
    await page.getByRole("checkbox", { name: "logs" }).check();
    await giveDave("pods");
    await permit("WRITE");
    await submit(page, "Save");
    await see(page, "The user dave now has the role pods. The role logs may now write keys under /logs/.");
    expect(await rolesOfDave()).toEqual(["pods"]);
    expect(await page.getByRole("checkbox", { name: "pods" }).isChecked()).toBe(true);
    await see(dave, "pods");
    await submit(page, "Save");
    await see(dave, "logs, pods");

    await press(page, "Delete the user dave");
    await giveDave("app");
    await submit(page, "Delete");
    await see(page, "The user dave now has the roles app, logs, pods.");
    await see(dave, "app, logs, pods");

    await press(page, "Edit the user dave");
    await world.api.call("auth/user/delete", { name: "dave" });
    await submit(page, "Save");
    await see(page, "The user dave was deleted. Close this");
  });

  test("a role is changed only with the permissions and users that were seen", async () => {
    const { page, dave, logs } = await open();
    await press(page, "Grant to logs");
    await permit("WRITE");
    await submit(page, "Grant", { Prefix: "/logs/" });
    await see(page, "The role logs may now write keys under /logs/.");
    expect(await permissions()).toMatchObject([{ permType: "WRITE" }]);
    await see(logs, "write keys");
    await submit(page, "Grant");
    await see(logs, "read keys");

    await press(page, "Revoke keys under /logs/ from logs");
    await permit("READWRITE");
    await submit(page, "Revoke");
    await see(page, "The role logs may now read and write");
    await see(logs, "read and write keys");

    await press(page, "Delete the role logs");
    await see(page, "No user has this role");
    await giveDave("logs");
    await submit(page, "Delete");
    await see(page, "The role logs is now held by dave.");
    await see(dave, "logs");

    // A change that does not concern this role is no conflict.
    await press(page, "Delete the role logs");
    await giveDave("pods");
    await submit(page, "Delete");
    await expect.poll(rolesOfDave).toEqual(["pods"]);
  });
});

describe("without authentication", () => {
  const world = useWorld();

  test("the console is read-only until it is switched, and again after a reload", async () => {
    const page = await world.open("#/access");
    await see(page, "Authentication is off");
    await press(page, "Add a role");
    await see(page, "The console is read-only");
    await press(page, "Cancel");
    await press(page, "Add a role");
    await submit(page, "Allow changes");
    await submit(page, "Add", { Name: "app" });
    await see(page, /Role name already exists.\s+Choose another/);
    await see(page, "Changes allowed");
    await page.reload();
    await see(page, /^\s*Read-only/);
  });

  test("an open page follows when authentication is turned on and off", async () => {
    const page = await world.open("#/access");
    await see(page, "Authentication is off");
    const root = new Api(world.api.url);
    await root.call("auth/enable");
    await root.logIn("root");
    const pages = [page];
    try {
      await logIn(page, "bob");
      await see(page, "What may bob do?");
      // This one stays at its log-in.
      pages.push(await world.open("#/access"));
    } finally {
      await root.call("auth/disable");
    }
    for (const open of pages) await see(open, "Authentication is off");
  });

  test("the page comes with a policy that allows only its own files", async () => {
    const policy = (await fetch(`${world.api.url}/console/`)).headers.get("content-security-policy");
    expect(policy).toMatch(/default-src 'none'.*frame-ancestors 'none'/);
    expect(policy).not.toMatch(/unsafe|\*|https?:/);
  });
});
