// Members, health, maintenance and activity. What stops members or compacts has a cluster of its own.

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Status } from "../../src/console/api/messages.ts";
import type { Listed } from "../../src/console/cluster/overview.ts";
import { TENET } from "../browser.ts";
import { Api, base64, eventually } from "./api.ts";
import { Cluster, freeUrl, freeUrls } from "./cluster.ts";
import { BULK_KEYS, bulkKey } from "./data.ts";
import { allowChanges, audit, logIn, press, see, submit, useWorld } from "./harness.ts";

const rowOf = (page: Page, name: string) => page.getByRole("row", { name: RegExp(`^${name} `) });
const members = async (api: Api) =>
  (await api.call<{ members: Listed[] }>("cluster/member/list", { linearizable: true })).members;

async function leaderOf(api: Api) {
  const { leader } = await api.call<Status>("maintenance/status");
  return (await members(api)).find(({ ID }) => ID === leader)?.name;
}

/** Returns the shared cluster to its three members, if a test has failed halfway. */
const removeAdded = (api: Api) =>
  eventually(async () => {
    for (const { ID, name = "" } of await members(api))
      if (!/^m[123]$/.test(name)) await api.call("cluster/member/remove", { ID });
  });

/** Repeats a change until it is done: members refuse changes in the first seconds of a connection. */
function insist(page: Page, change: () => Promise<void>, done: string) {
  return eventually(async () => {
    await change();
    const outcome = await page
      .getByText(done)
      .or(page.getByRole("alert"))
      .filter({ visible: true })
      .first()
      .innerText();
    expect(outcome).toContain(done);
  });
}

/** A cluster, and pages that may change everything in it. */
function useOperator(options: NonNullable<Parameters<typeof useWorld>[0]>) {
  const world = useWorld(options);
  async function open(hash: string) {
    const page = await world.open(hash, options.auth ? { user: "root" } : {});
    await allowChanges(page);
    return page;
  }
  return { world, open };
}

describe.each([false, true])("with authentication %s", (auth) => {
  const { world, open } = useOperator({ auth });

  test("each member has its role, lag, version and latencies", async () => {
    const page = await open("#/members");
    await see(page, "One member may fail");
    await see(rowOf(page, (await leaderOf(world.api))!), /^leader$/);
    await eventually(async () => {
      // The 99th percentile needs a hundred syncs.
      for (let put = 0; put < 20; put++) await world.api.put("/cluster-test/sync", "");
      expect(await rowOf(page, "m2").innerText()).toMatch(
        /\d entr\w+\s+3\.\d+\.\d+\s.*iB\s+[\d.]+ m?s\s+[\d.]+ m?s\s/,
      );
    });
    await expect.poll(() => page.locator("canvas").count()).toBe(2);
  });

  test("the largest and the busiest prefixes are listed", async () => {
    const page = await open("#/activity?depth=1");
    await see(
      page.getByRole("table", { name: "Largest" }).getByRole("row", { name: "/bulk/" }),
      BULK_KEYS.toLocaleString("en"),
    );
    await eventually(async () => {
      for (let get = 0; get < 20; get++) await world.api.get(`/busy-${auth}/key`);
      expect(await page.getByRole("table", { name: "Busiest prefixes" }).innerText()).toContain(
        `/busy-${auth}/`,
      );
    });
  });

  if (auth)
    test("users and addresses have a table each, since both count the same requests", async () => {
      const page = await open("#/activity");
      const table = (name: string) => page.getByRole("table", { name: `Busiest ${name}` });
      await eventually(async () => {
        for (let get = 0; get < 20; get++) await world.api.get("/busy");
        expect(await table("users").innerText()).toContain("root");
      });
      expect(await table("users").innerText()).not.toContain("127.0.0.1");
      await see(table("addresses"), "127.0.0.1");
    });

  test("the leader is moved, also from the console of a follower", async () => {
    const page = await open("#/members");
    for (const name of [(await leaderOf(world.api)) === "m2" ? "m3" : "m2", "m1"]) {
      await press(page, `Make leader: ${name}`);
      await submit(page, "Move the leader");
      await see(rowOf(page, name), /^leader$/);
      await expect.poll(() => leaderOf(world.api)).toBe(name);
    }
  });

  test("a member is added, started with the line shown, promoted and removed", async () => {
    const added = new Cluster();
    onTestFinished(() => removeAdded(world.api).finally(() => added.end()));
    const page = await open("#/members");
    await press(page, "Add a member");
    const fields = { Name: "m4", "Peer URL": await freeUrl(), "Client URL": await freeUrl() };
    await submit(page, "Add as learner", { ...fields, Name: "m2" });
    await see(page, "There is a member m2 already");
    await submit(page, "Add as learner", { ...fields, "Client URL": `${fields["Client URL"]}/v3` });
    await see(page, "Give only scheme, host and port");
    const slashed = {
      ...fields,
      "Peer URL": `${fields["Peer URL"]}/`,
      "Client URL": `${fields["Client URL"]}/`,
    };
    await insist(page, () => submit(page, "Add as learner", slashed), "Now start m4");
    const line = await page.getByRole("dialog").locator("code").innerText();
    await press(page, "Close");
    await page.reload();
    if (auth) await logIn(page, "root");
    await allowChanges(page);
    await page.getByRole("button", { name: /^How to start/ }).click();
    await page.getByLabel("Name").fill("m4");
    await page.getByLabel("Client URL").fill(fields["Client URL"]);
    expect(await page.getByRole("dialog").locator("code").innerText()).toBe(line);
    await press(page, "Close");

    // The machine still has the data of an earlier member of this name.
    const [peer, client] = await freeUrls(2);
    added.add("m4", client!, [
      "--name=m4",
      `--listen-peer-urls=${peer}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
    ]);
    await added.ready();
    await added.kill("m4");
    added.add("m4", fields["Client URL"], line.replaceAll("'", "").match(/--\S+/g)!);
    await rowOf(page, "m4")
      .filter({ hasText: "learner" })
      .getByText(/^\s*0 entries/)
      .waitFor({ timeout: 120_000 });
    await insist(
      page,
      () => press(page, "Promote m4").then(() => submit(page, "Promote")),
      "m4 was promoted",
    );
    await see(page, "4 of 4 voters answer, and a write needs 3");
    const m4 = new Api(fields["Client URL"]);
    if (auth) await eventually(() => m4.logIn("root"));
    expect(await eventually(() => m4.get(bulkKey(BULK_KEYS - 1)))).toBe(`value ${BULK_KEYS - 1}`);

    const remove = async () => {
      await press(page, "Remove m4");
      await see(page, "Afterwards one member may fail");
      expect(await page.getByRole("button", { name: "Remove", exact: true }).isDisabled()).toBe(true);
      await submit(page, "Remove", { "Type m4": "m4" });
    };
    await insist(page, remove, "m4 was removed");
    expect(await members(world.api)).toHaveLength(3);
  });
});

describe.each([false, true])("on three members of its own, with authentication %s", (auth) => {
  const { world, open } = useOperator({ own: 3, auth, flags: ["--warning-unary-request-duration=1us"] });

  test("a slow request is listed with its key, and without its value", async () => {
    const page = await open("#/activity");
    await world.api.put("/slow/key", "confidential");
    await see(page.getByRole("row", { name: "/slow/key" }), /commit \d/);
    expect(await page.innerText("main")).not.toContain("confidential");
    expect(await audit(page)).toEqual([]);
  });

  test("a compaction keeps as many revisions as were asked for", async () => {
    const revisions = [];
    for (const value of "abc") revisions.push(await world.api.put("compacted", value));
    const page = await open("#/maintenance");
    await page.getByLabel("Revisions to keep").fill("2");
    await press(page, "Compact…");
    await submit(page, "Compact");
    await see(page, `from revision ${revisions[1]} to ${revisions[2]}`);
    await expect(
      world.api.call("kv/range", { key: base64("compacted"), revision: revisions[0] }),
    ).rejects.toThrow("has been compacted");
  });

  test("a saved snapshot passes the checksum of a restore", async () => {
    // More parts than the page holds at once.
    for (let key = 0; key < 10; key++) await world.api.put(`large-${key}`, Buffer.alloc(1_000_000, key));
    const page = await open("#/maintenance");
    const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Save a snapshot")]);
    const file = await download.path();
    const util = (...words: string[]) =>
      execFileSync(TENET, ["util", "snapshot", ...words], { stdio: "pipe" }).toString();
    util("restore", file, `--data-dir=${join(world.cluster.folder, "restored")}`);
    expect(JSON.parse(util("status", file, "-w", "json")).totalSize).toBeGreaterThan(10_000_000);
  });

  test("an alarm is explained with its commands, and disarmed", async () => {
    const [member] = await members(world.api);
    await world.api.put("history", "");
    await world.api.call("maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: member!.ID });
    const page = await open("#/members");
    await see(page, RegExp(`${member!.name} .*has no space left`));
    await see(page, `etcdctl --endpoints=${world.api.url}${auth ? " --user=root" : ""} alarm disarm`);
    await see(page, "No space is left: puts are rejected");
    await see(page.getByRole("banner"), "Alarm");
    expect(await page.innerText("main")).not.toContain("may fail");
    expect(await audit(page)).toEqual([]);
    await page.keyboard.type("gm");
    await see(page, "Delete the keys that are not needed");
    expect(await page.getByRole("button", { name: "Compact…" }).isEnabled()).toBe(true);
    await page.getByLabel("Revisions to keep").fill("-3");
    await see(page, "Give a whole number of at least 1");
    await page.goBack();
    await press(page, "Disarm…");
    await submit(page, "Disarm");
    await see(page, "No alarms");
    await world.api.put("writable", "again");
  });

  test("failures change the picture, and stop a removal that was asked for before them", async () => {
    const targetID = (await members(world.api)).find(({ name }) => name === "m1")!.ID;
    await eventually(() => world.api.call("overview/move-leader", { targetID }));
    const page = await open("#/members");
    await see(rowOf(page, "m1"), /^leader$/);
    await press(page, "Remove m2");
    await see(page, "Afterwards no member may fail");
    await world.cluster.kill("m3");
    await submit(page, "Remove", { "Type m2": "m2" });
    await see(page, /m2 cannot be removed.\s+Only 1 of the other voters/);
    await see(page, "No further member may fail");
    await page.getByRole("img", { name: "Down: m3" }).waitFor();
    await see(page, /m3 .*does not answer/);

    await world.cluster.kill("m2");
    await see(page, "The quorum is lost");
    expect(await audit(page)).toEqual([]);
  });

  if (auth)
    test("a log-in without a quorum says that it waits, and then what is wrong", async () => {
      for (const name of ["m2", "m3"]) await world.cluster.kill(name);
      await expect
        .poll(async () => (await world.api.call<Status>("maintenance/status")).leader)
        .toBeUndefined();
      const page = await world.open();
      await page.route("**/authenticate", (route) =>
        see(page, "Waiting for the cluster").then(() => route.fallback()),
      );
      await logIn(page, "root");
      await see(page.getByRole("alert"), /No leader.*start the members that are down/);
    });
});
