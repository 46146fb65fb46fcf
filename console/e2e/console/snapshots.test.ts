// Snapshot files, opened and compared with the live data.

import { describe, expect, test } from "vitest";
import {
  deleteAll,
  putMany,
  saveSnapshot,
  seeDifference,
  seeRows,
  useWriter,
  valuesUnder,
} from "./browsing.ts";
import { audit, press, see, submit } from "./harness.ts";

describe.each([false, true])("with authentication %s", (auth) => {
  const { world, newPrefix, open } = useWriter(auth);

  test("a snapshot is compared with the live keys, and restores them", async () => {
    const prefix = newPrefix();
    await putMany(world.api, 2100, (index) => `${prefix}${index}`);
    await world.api.put(`${prefix}long`, "x".repeat(300_000));
    await deleteAll(world.api, `${prefix}999`);
    const [before, file] = [await valuesUnder(world.api, prefix), await saveSnapshot(world.api)];
    await world.api.putAll([
      [`${prefix}1`, "other"],
      [`${prefix}2`, "value 2"],
      [`${prefix}new`, "kept"],
    ]);
    await deleteAll(world.api, `${prefix}long`);

    const page = await open(`#/snapshots?prefix=${prefix}`);
    const picker = page.locator("input[type=file]");
    await picker.setInputFiles("package.json");
    await see(page.getByRole("alert"), "This file is no snapshot");
    await picker.setInputFiles(file);
    await page.getByText("checksum verified").waitFor({ timeout: 120_000 });
    await seeRows(page, "Differences", [
      `changed ${prefix}1`,
      `deleted ${prefix}long`,
      `created ${prefix}new`,
    ]);
    await seeDifference(page, "value 1", "other");
    expect(await audit(page)).toEqual([]);
    await press(page, "Restore from the snapshot");
    await submit(page, "Restore");
    await seeRows(page, "Differences", [`created ${prefix}new`]);
    expect(await valuesUnder(world.api, prefix)).toEqual([...before, "kept"]);
    await press(page, "All keys");
    await see(page, "1 created, 2,100 equal");
  });
});
