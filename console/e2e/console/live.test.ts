// Watches, leases, locks and elections.

import type { Page } from "playwright-core";
import { describe, expect, onTestFinished, test } from "vitest";
import { hexId } from "../../src/console/ui/format.ts";
import { base64 } from "./api.ts";
import { enqueue } from "./data.ts";
import { allowChanges, press, see, submit, useWorld } from "./harness.ts";

const rows = (page: Page) => expect.poll(() => page.getByRole("option").allTextContents());
const like = (...patterns: RegExp[]) => patterns.map((pattern) => expect.stringMatching(pattern));

describe.each([false, true])("with authentication %s", (auth) => {
  const world = useWorld({ auth });
  const as = auth ? { user: "root" } : {};
  const base = `/live-${auth}`;

  test("a watch shows changes, filters them, and loses none in a pause", async () => {
    const page = await world.open(`#/watch?prefix=${base}/w/`, as);
    await see(page, "Watching");
    await world.api.put(`${base}/elsewhere`, "x");
    await world.api.put(`${base}/w/a`, "one");
    await world.api.put(`${base}/w/a`, "<b>two</b>");
    await rows(page).toEqual(like(/changed.*w\/a <b>two<\/b>/, /created.*w\/a one/));

    await press(page, "Pause");
    await world.api.call("kv/deleterange", { key: base64(`${base}/w/a`) });
    await see(page, "1 waiting");
    await rows(page).toHaveLength(2);
    await press(page, "Resume");
    await rows(page).toHaveLength(3);

    await press(page, "Deleted");
    await rows(page).toEqual(like(/deleted/));
    await press(page, "All");
    await page.getByLabel("Filter").fill("two");
    await rows(page).toEqual(like(/changed/));
    expect(page.url()).toContain("filter=two");
    await page.getByRole("option").click();
    await see(page.locator(".cm-deletedChunk"), "one");
    await see(page, "Paused");
  });

  test("a lease counts down, lists its keys, and is revoked only with those that were seen", async () => {
    // An id that a float cannot hold.
    const id = "9007199254740993";
    await world.api.call("lease/grant", { ID: id, TTL: 900 });
    for (const name of ["a", "b"]) await world.api.put(`${base}/leased/${name}`, "", id);
    const page = await world.open("#/leases", as);
    await page.getByRole("option", { name: /20000000000001.*leased\/a and 1 more/ }).click();
    const lease = page.getByRole("region", { name: "The chosen lease" });
    await see(lease, `${base}/leased/b`);
    const left = async () => {
      const [minutes, seconds] = (await lease.getByRole("timer").innerText()).match(/\d+/g)!;
      return Number(minutes) * 60 + Number(seconds);
    };
    await expect.poll(left).toBeLessThan(await left());
    await allowChanges(page);
    await press(page, "Revoke…");
    await see(page, "deletes its 2 keys");
    await world.api.put(`${base}/leased/c`, "", id);
    await submit(page, "Revoke");
    await see(page.getByRole("alert"), `${base}/leased/c was attached`);
    await see(lease, "3 keys");
    await press(page, "Revoke…");
    await submit(page, "Revoke");
    await see(lease, "has expired, was revoked");
    expect(await world.api.get(`${base}/leased/a`)).toBeUndefined();
  });

  test("locks and elections are found among all keys, with their waiters in order", async () => {
    // The later lease comes first, so the order of the keys is not that of the queue.
    const [second, first] = [await world.api.grant(900), await world.api.grant(900)];
    await enqueue(world.api, `${base}/lock`, first);
    await enqueue(world.api, `${base}/lock`, second);
    await enqueue(world.api, `${base}/vote`, first, "north");
    await enqueue(world.api, `${base}/vote`, second, "south");
    await world.api.put(`${base}/no-lock/0123456789abcdef`, "", first);

    const page = await world.open("#/locks", as);
    const queue = (name: string) =>
      expect.poll(() =>
        page
          .getByRole("table", { name: `${base}/${name}` })
          .locator("tbody tr")
          .allInnerTexts(),
      );
    await queue("lock").toEqual(
      like(RegExp(`holds\\s+${hexId(first)}`), RegExp(`no. 1\\s+${hexId(second)}`)),
    );
    await queue("vote").toEqual(like(/oldest\s+north/, /no. 2\s+south/));
    await queue("no-lock").toEqual([]);
    await world.api.call("lease/revoke", { ID: first });
    await queue("vote").toEqual(like(/oldest\s+south/));
    await world.api.call("lease/revoke", { ID: second });
  });
});

describe("on a member of its own", () => {
  const world = useWorld({ own: 1 });

  /** Restarts the member, and acts before the page can reach it again. */
  async function interrupt(page: Page, meanwhile: () => Promise<unknown>) {
    await world.cluster.kill("m1");
    await see(page, /does not answer.\s+Check that it runs/);
    await page.context().setOffline(true);
    world.cluster.restart("m1");
    await world.cluster.ready();
    await meanwhile();
    await page.context().setOffline(false);
  }

  test("a watch goes on after a restart without a gap, or says that there is one", async () => {
    const page = await world.open("#/watch");
    await see(page, "Watching");
    await world.api.put("before", "");
    await rows(page).toHaveLength(1);
    await interrupt(page, () => world.api.put("meanwhile", ""));
    await rows(page).toEqual(like(/meanwhile/, /before/));

    await interrupt(page, async () => {
      await world.api.put("missed", "");
      await world.api.call("kv/compaction", { revision: await world.api.put("kept", "") });
    });
    await see(page, "may be missing");
    await rows(page).toEqual(like(/kept/, /meanwhile/, /before/));
  });

  test("neither a watch nor Members looks well on a frozen member", async () => {
    const [watch, members] = [await world.open("#/watch"), await world.open("#/members")];
    await see(watch, "Watching");
    await see(members, "No member may fail");
    const thaw = world.cluster.freeze("m1");
    onTestFinished(thaw);
    await see(watch.getByRole("main").getByRole("status"), "No connection");
    await see(members.getByRole("alert"), "does not answer");
    thaw();
    await see(watch, "Watching");
  });

  test("a flood of events keeps the newest, and says how many were dropped", async () => {
    const page = await world.open("#/watch?prefix=flood");
    await see(page, "Watching");
    for (let batch = 0; batch < 101; batch++) {
      await world.api.putAll(Array.from({ length: 100 }, (_, index) => [`flood-${batch}-${index}`, ""]));
    }
    await see(page, /10,000 of 10,100 events.*oldest 100 dropped/s);
    await page.getByRole("listbox").press("End");
    await see(page.getByRole("option", { selected: true }), /^flood-1-0$/);
    expect(await page.getByRole("option").count()).toBeLessThan(100);
  });
});
