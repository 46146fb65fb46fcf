// Restores do no harm unseen, come in parts if they must, and leave a true list of changes.

import { join } from "node:path";
import type { Page } from "playwright-core";
import { describe, expect, onTestFinished, test } from "vitest";
import { base64 } from "./api.ts";
import {
  deleteAll,
  keysUnder,
  loseAnswer,
  options,
  putMany,
  saveSnapshot,
  seeDifference,
  seeRows,
  valuesUnder,
} from "./browsing.ts";
import { allowChanges, audit, press, see, submit, useWorld } from "./harness.ts";

// A member of its own keeps snapshots small.
const world = useWorld({ own: 1 });
let tests = 0;
const newPrefix = () => `/${tests++}/`;
const restoreButton = (page: Page) => page.getByRole("button", { name: "Restore", exact: true });

async function open(hash: string) {
  const page = await world.open(hash);
  await allowChanges(page);
  return page;
}

/** Each notes the present state, and returns what opens the page that compares it with a later one. */
const SOURCES = {
  async Changes(prefix: string) {
    const from = await world.api.put("/moment", "");
    return () => open(`#/changes?prefix=${prefix}&from=${from}`);
  },
  async Snapshots(prefix: string) {
    const file = await saveSnapshot(world.api);
    return async () => {
      const page = await open(`#/snapshots?prefix=${prefix}`);
      await page.locator("input[type=file]").setInputFiles(file);
      return page;
    };
  },
};

describe.each([
  ["Changes", "Undo these changes"],
  ["Snapshots", "Restore from the snapshot"],
] as const)("in %s", (source, restoreAll) => {
  test("keys with a lease are left out and listed, and any key can be ticked or unticked", async () => {
    const [prefix, lease] = [newPrefix(), await world.api.grant(600)];
    for (const name of ["live", "lock"]) await world.api.put(prefix + name, "old", lease);
    for (const name of ["plain", "unwanted"]) await world.api.put(prefix + name, "old");
    const compare = await SOURCES[source](prefix);
    await deleteAll(world.api, `${prefix}lock`);
    await world.api.put(`${prefix}live`, "new", lease);
    for (const name of ["plain", "unwanted"]) await world.api.put(prefix + name, "new");
    const page = await compare();
    await press(page, restoreAll);
    await seeRows(page, "What will happen", [
      `Leave out ${prefix}live lease`,
      `Leave out ${prefix}lock lease`,
      `Overwrite ${prefix}plain`,
      `Overwrite ${prefix}unwanted`,
    ]);
    await options(page, "What will happen").last().click();
    for (const key of ["Home", "Space"]) await page.keyboard.press(key);
    expect(await audit(page)).toEqual([]);
    await submit(page, "Restore");
    await see(page, "Restored 2 keys");
    expect(await valuesUnder(world.api, prefix)).toEqual(["old", "old", "new"]);
    expect((await keysUnder(world.api, prefix))[0]).toMatchObject({ key: base64(`${prefix}live`), lease });
  });

  test("a value that was written after the difference was shown is not overwritten", async () => {
    const prefix = newPrefix();
    await world.api.put(`${prefix}a`, "old");
    const compare = await SOURCES[source](prefix);
    await world.api.put(`${prefix}a`, "shown");
    const page = await compare();
    await seeDifference(page, "old", "shown");
    await world.api.put(`${prefix}a`, "unseen");
    for (const button of ["Restore this key", restoreAll]) {
      await press(page, button);
      await see(page, "1 key written after what you saw");
      expect(await restoreButton(page).isDisabled()).toBe(true);
      await press(page, "Cancel");
    }
  });

  test("the pane stays with a key that was restored", async () => {
    const prefix = newPrefix();
    await putMany(world.api, 2, (index) => prefix + index);
    const compare = await SOURCES[source](prefix);
    await deleteAll(world.api, prefix);
    const page = await compare();
    if (source === "Changes") await press(page, "Deleted keys");
    await see(page, "2 deleted");
    await press(page, "Restore this key");
    await submit(page, "Restore");
    await seeRows(page, "Differences", [`${prefix}1`]);
    expect(await page.getByRole("region", { name: "Details" }).locator("h2").first().innerText()).toBe(
      `${prefix}0`,
    );
    expect(await page.getByRole("button", { name: "Restore this key" }).count()).toBe(0);
  });
});

test("a copy of member/snap/db is told from a snapshot", async () => {
  const page = await world.open("#/snapshots");
  await page.locator("input[type=file]").setInputFiles(join(world.cluster.folder, "m1.etcd/member/snap/db"));
  await see(page.getByRole("alert"), /member\/store.*snapshot save/);
});

/** Deletes keys of 4 kB, and opens the dialog that brings them back. */
async function bringBack(keys: number) {
  const prefix = newPrefix();
  await putMany(world.api, keys, (index) => prefix + index, 4096);
  const before = await valuesUnder(world.api, prefix);
  await deleteAll(world.api, prefix);
  onTestFinished(async () => void (await deleteAll(world.api, prefix)));
  const page = await open(`#/changes?prefix=${prefix}&only=deleted`);
  await press(page, "Bring all back");
  return { page, prefix, before };
}

test("a released lock is not brought back with the rest", async () => {
  const [prefix, lease] = [newPrefix(), await world.api.grant(600)];
  await world.api.call("lock/lock", { name: base64(`${prefix}lock`), lease });
  await world.api.put(`${prefix}plain`, "plain");
  await deleteAll(world.api, prefix);
  const page = await open(`#/changes?prefix=${prefix}&only=deleted`);
  await press(page, "Bring all back");
  await submit(page, "Restore");
  await see(page, "Restored");
  expect(await valuesUnder(world.api, prefix)).toEqual(["plain"]);
});

test("a large restore has parts, says what is done after a failure, and goes on", async () => {
  const { page, prefix, before } = await bringBack(900);
  await see(page, "This takes 3 transactions");
  await loseAnswer(page, 1);
  await submit(page, "Restore");
  await see(page.getByRole("alert"), "The change may still have happened");
  const { length } = await keysUnder(world.api, prefix);
  await see(page, `${length} keys were restored`);
  await see(page, `Bring back ${900 - length} keys`);
  await submit(page, "Restore");
  await see(page, "Restored 900 keys");
  expect(await valuesUnder(world.api, prefix)).toEqual(before);
});

test("a large restore shows its progress, is stopped, and is continued later", async () => {
  const { page, prefix, before } = await bringBack(500);
  await page.route("**/kv/txn", async (route) => {
    if (route.request().postData()!.includes("request_put")) {
      await see(page, "0 of 500 keys restored");
      // The dialog has shrunk, so the second half of a double click lands beside it.
      await page.mouse.move(5, 5);
      await page.mouse.down({ clickCount: 2 });
      await page.mouse.up({ clickCount: 2 });
      await press(page, "Cancel");
    }
    await route.fallback();
  });
  await submit(page, "Restore");
  await see(page, /Stopped after \d{3} of 500 keys/);
  await page.unroute("**/kv/txn");
  await see(page, `${500 - (await keysUnder(world.api, prefix)).length} deleted`);
  await press(page, "Bring all back");
  await submit(page, "Restore");
  await see(page, "No deleted keys");
  expect(await valuesUnder(world.api, prefix)).toEqual(before);
});

test("keys that were created and deleted again are listed, with the time of their deletion", async () => {
  const prefix = newPrefix();
  await putMany(world.api, 500, (index) => prefix + index);
  await deleteAll(world.api, prefix);
  const page = await open(`#/changes?prefix=${prefix}`);
  await see(page, "500 created and deleted");
  await see(options(page, "Differences").first(), /\d\d:\d\d:\d\d/);
  await see(page, /deleted at revision \d+, .*\d\d:\d\d:\d\d/);
});

test("after an undo, the keys no longer count as changed", async () => {
  const prefix = newPrefix();
  await putMany(world.api, 500, (index) => prefix + index);
  const compare = await SOURCES.Changes(prefix);
  await putMany(world.api, 500, (index) => prefix + (499 - index));
  const page = await compare();
  await see(page, "500 changed");
  await press(page, "Undo these changes");
  await submit(page, "Restore");
  await see(page, "500 equal");
  expect(await page.getByRole("button", { name: /Undo|Restore/ }).count()).toBe(0);
});
