// @vitest-environment node
// Tests of the reader of snapshots, with files that etcd has written.

import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { under } from "../keys/span.ts";
import { readSnapshot, storedValue } from "./snapshot.ts";

const fileOf = (version: string) =>
  gunzipSync(readFileSync(`../crates/core/bolt/testdata/etcd-${version}.db.gz`));
const read = (bytes: Uint8Array) =>
  readSnapshot(new Blob([Uint8Array.from(bytes)]), under(""), new AbortController().signal);

test.each(["3.5.35", "3.6.16", "3.7.1"])(
  "a file of etcd %s has the keys that tenet util lists",
  async (version) => {
    const snapshot = await read(fileOf(version));
    expect([snapshot.keys.size, snapshot.revision, snapshot.isVerified]).toEqual([318, "376", true]);
    const values = ["big", "dir/0", "dir/1"].map((key) => storedValue(snapshot, key));
    expect(await Promise.all(values)).toEqual(["b".repeat(100_000), "v60", null]);
  },
);

test("a changed byte or a missing end is reported", async () => {
  const file = fileOf("3.7.1");
  await expect(read(file.subarray(0, 9000))).rejects.toThrow("cut off");
  for (let page = 0; page + 4096 <= file.length; page += 4096) {
    for (const at of [8, 11, 15, 23, 24, 31]) {
      await expect(read(file.with(page + at, file[page + at]! ^ 0x55))).rejects.toThrow(/damaged|Choose/);
    }
  }
}, 60_000);
