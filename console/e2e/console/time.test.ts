// Histories, the tree in the past, changes between moments, and restores.

import { describe, expect, test } from "vitest";
import { localTime, type Timeline } from "../../src/console/time/timeline.ts";
import { eventually, type Api } from "./api.ts";
import {
  deleteAll,
  editor,
  item,
  keysUnder,
  options,
  putMany,
  seeDifference,
  seeRows,
  useWriter,
  valuesUnder,
} from "./browsing.ts";
import { audit, press, see, submit, useWorld } from "./harness.ts";

/** The time of the member's first sample that has a revision. */
const timeOfSample = (api: Api, written: string) =>
  eventually(async () => {
    const { moments } = await api.call<Timeline>("browse/timeline");
    return Number(moments!.find(({ revision }) => Number(revision) >= Number(written))!.unix_s) * 1000;
  });

/** The field for a time leaves out zero seconds. */
const asTyped = (unixMs: number) => localTime(unixMs).replace(" ", "T").replace(/:00$/, "");

describe.each([false, true])("with authentication %s", (auth) => {
  const { world, newPrefix, open } = useWriter(auth);

  test("a history shows differences, and brings a deleted key back", async () => {
    const key = `${newPrefix()}colour`;
    const first = await world.api.put(key, "red");
    for (const value of ["green", "blue"]) await world.api.put(key, value);
    await deleteAll(world.api, key);
    const page = await open(`#/keys?key=${key}&view=history`);
    await seeRows(page, "Revisions", ["deleted", "version 3", "version 2", `${first} created`]);
    await press(page, "Bring it back");
    await seeRows(page, "What will happen", [`Bring back ${key}`]);
    await submit(page, "Restore");
    await item(page, "colour").waitFor();
    expect(await world.api.get(key)).toBe("blue");
    await expect.poll(() => options(page, "Revisions").count()).toBe(5);
    await options(page, "Revisions").getByText("version 3").click();
    await seeDifference(page, "green", "blue");
    await page.getByLabel("Compared with").selectOption(first);
    await seeDifference(page, "red", "blue");
    expect(await audit(page)).toEqual([]);
  });

  test("the tree is shown as it was at a time and at a revision", async () => {
    const prefix = newPrefix();
    const first = await world.api.put(`${prefix}old`, "first");
    const second = await world.api.put(`${prefix}old`, "second");
    const sampledMs = await timeOfSample(world.api, second);
    await deleteAll(world.api, prefix);
    await world.api.put(`${prefix}new`, "third");
    const page = await open(`#/keys?prefix=${prefix}`);
    await press(page, "As of now");
    await page.getByLabel("Time").fill("2001-01-01T00:00");
    await see(page, "does not know the revision of that time");
    await submit(page, "Show", { Time: asTyped(sampledMs) });
    await item(page, "old").click();
    await see(editor(page, "Value"), "second");
    expect(await item(page, "new").count()).toBe(0);
    await page.keyboard.press("t");
    await submit(page, "Show", { Revision: first });
    await see(editor(page, "Value"), "first");
    await see(page, `get --rev=${first} ${prefix}old`);
    await press(page, "Back to now");
    await item(page, "new").waitFor();
  });

  test("changes between two moments are listed, and undone wholly or not at all", async () => {
    const prefix = newPrefix();
    for (const name of ["a", "b"]) await world.api.put(prefix + name, `old ${name}`);
    const from = await world.api.put(`${prefix}same`, "same");
    const to = await world.api.put(`${prefix}a`, "new a");
    await deleteAll(world.api, `${prefix}b`);
    await world.api.put(`${prefix}c`, "new c");
    const page = await open(`#/changes?prefix=${prefix}&from=${from}&to=${to}`);
    await seeRows(page, "Differences", [`changed ${prefix}a`]);
    await seeDifference(page, "old a", "new a");
    await press(page, `To revision ${to}`);
    await press(page, "To now");
    await see(page, "1 created, 1 changed, 1 deleted");
    await press(page, "Undo these changes");
    await seeRows(page, "What will happen", [
      `Bring back ${prefix}b`,
      `Overwrite ${prefix}a`,
      `Leave out ${prefix}c`,
    ]);
    expect(await audit(page)).toEqual([]);
    await page.getByLabel("Delete 1 key created since").check();
    await world.api.put(`${prefix}a`, "quicker");
    await submit(page, "Restore");
    await see(page, "Nothing was restored");
    expect(await valuesUnder(world.api, prefix)).toEqual(["quicker", "new c", "same"]);
    await page.getByLabel("Include 1 key written after what you saw").check();
    await submit(page, "Restore");
    await see(page, "Restored 3 keys");
    expect(await valuesUnder(world.api, prefix)).toEqual(["old a", "old b", "same"]);
  });

  test("a deleted directory with more keys than --max-txn-ops comes back in one revision", async () => {
    const prefix = newPrefix();
    await putMany(world.api, 1500, (index) => `${prefix}${index}`);
    const before = await valuesUnder(world.api, prefix);
    const page = await open(`#/keys?prefix=${prefix}`);
    await press(page, "Delete directory");
    await page.getByRole("dialog", { name: "Delete 1,500 keys?" }).getByRole("textbox").fill(prefix);
    await submit(page, "Delete all");
    await page.getByRole("heading", { name: "No keys under" }).waitFor();
    await page.getByRole("link", { name: "Find deleted keys" }).click();
    await press(page, "Bring all back");
    await see(page, "Bring back 1,500 keys");
    await world.api.put(`${prefix}0`, "quicker");
    await submit(page, "Restore");
    await see(page, "Bring back 1,499 keys");
    await submit(page, "Restore");
    await see(page, "No deleted keys");
    expect(await valuesUnder(world.api, prefix)).toEqual(before.with(0, "quicker"));
    const restored = (await keysUnder(world.api, prefix)).slice(1);
    expect(new Set(restored.map(({ mod_revision }) => mod_revision)).size).toBe(1);
  });

  test("a restore of more keys than --max-txn-ops notices a deletion since its preview", async () => {
    const prefix = newPrefix();
    await putMany(world.api, 200, (index) => `${prefix}${index}`);
    const from = await world.api.put(`${prefix}same`, "");
    await putMany(world.api, 200, (index) => `${prefix}${199 - index}`);
    const page = await open(`#/changes?prefix=${prefix}&from=${from}`);
    await press(page, "Undo these changes");
    await see(page, "Overwrite 200 keys");
    await deleteAll(world.api, `${prefix}77`);
    await submit(page, "Restore");
    await see(page, "Nothing was restored");
    await see(page, "Bring back 1 key");
    expect(await world.api.get(`${prefix}77`)).toBeUndefined();
    await submit(page, "Restore");
    await see(page, "Restored 200 keys");
  });
});

describe("at the limits", () => {
  const world = useWorld({ own: 1, flags: ["--max-txn-ops=8"] });

  test("a compaction cuts histories and the past, and an open tree moves on", async () => {
    for (const value of ["dropped", "oldest"]) await world.api.put("key", value);
    await world.api.put("dir/a", "");
    const page = await world.open("#/keys");
    await see(item(page, "dir/"), /\d B/);
    const revision = await world.api.put("later", "");
    await world.api.put("key", "newest");
    await world.api.call("kv/compaction", { revision });
    await item(page, "dir/").click();
    await item(page, "later").waitFor();
    await item(page, "key").click();
    await press(page, "History");
    await seeDifference(page, "oldest", "newest");
    await see(page, `dropped by the compaction at revision ${revision}`);
    await page.goto(`${world.api.url}/console/#/keys?rev=2`);
    await see(page.getByRole("alert"), "Choose a later revision");
  });

  test("a restore of more keys than one transaction takes has several", async () => {
    for (let index = 0; index < 17; index++) await world.api.put(`many/${index}`, "");
    await deleteAll(world.api, "many/");
    const page = await world.open("#/changes?only=deleted");
    await press(page, "Bring all back");
    await submit(page, "Allow changes");
    await see(page, "This takes 2 transactions");
    await submit(page, "Restore");
    await see(page, "Restored 17 keys");
    expect(await keysUnder(world.api, "many/")).toHaveLength(17);
  });

  test("a time before the compaction is called compacted", async () => {
    const sampledMs = await timeOfSample(world.api, await world.api.put("key", "early"));
    await world.api.call("kv/compaction", { revision: await world.api.put("key", "late") });
    const page = await world.open("#/keys");
    await press(page, "As of now");
    await page.getByLabel("Time").fill(asTyped(sampledMs));
    await see(page, "The history of that time was dropped by the compaction");
    expect(await page.getByRole("button", { name: "Show", exact: true }).isDisabled()).toBe(true);
  });
});
