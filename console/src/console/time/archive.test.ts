// Tests of what is read from the archive, and at which revisions.

import { expect, onTestFinished, test, vi } from "vitest";
import { call } from "../api/client.ts";
import { ApiError } from "../api/errors.ts";
import { under } from "../keys/span.ts";
import { callOutsideArchive } from "../keys/store.ts";
import { archivedAt, isInGap, needsArchive, placeOf, readableRuns, revisionIn } from "./archive.ts";
import { listChanges } from "./changes.ts";
import { localTime, type Timeline } from "./timeline.ts";

vi.mock("../api/client.ts");

const JUMP = 100_000_000_000;
const { signal } = new AbortController();
const at = (unixS: number, revision: number) => ({ unix_s: String(unixS), revision: String(revision) });
/** A cluster that was restored once. The listed end of its archive is before its compaction. */
const timeline = {
  header: { revision: String(JUMP + 30) },
  compact_revision: String(JUMP + 20),
  moments: [at(5000, JUMP + 19), at(5010, JUMP + 25), at(5900, JUMP + 30)],
  archived: [
    { first: at(1000, 3), last: at(2000, 5) },
    { first: at(3000, JUMP + 1), last: at(4990, JUMP + 10) },
  ],
  readMs: 6_000_000,
} as Timeline;

test("a slider has one place for each readable revision", () => {
  const runs = readableRuns(timeline);
  const revisions = runs.flatMap(([first, last]) =>
    Array.from({ length: last + 1 - first }, (_, n) => first + n),
  );
  expect(revisions).toHaveLength(3 + 10 + 11);
  for (const [place, revision] of revisions.entries())
    expect([placeOf(runs, revision), revisionIn(runs, place)]).toEqual([place, revision]);
  expect(readableRuns({ ...timeline, compact_revision: String(JUMP + 4) })).toEqual([
    [3, 5],
    [JUMP + 1, JUMP + 30],
  ]);
});

test("revisions between timelines are missing, but not those after the listed end of the archive", () => {
  const revisions = [5, 6, JUMP, JUMP + 1, JUMP + 15, JUMP + 25];
  expect(revisions.filter((revision) => isInGap(timeline, revision))).toEqual([6, JUMP]);
});

test.each([
  ["before the start of the member", 1500, true],
  ["that is compacted", 5005, true],
  ["that is known only to the minute", 5020, true],
  ["of the last minutes", 5950, false],
  ["that is not complete", NaN, false],
])("whether the archive is asked for a time %s", (_, unixS, isAsked) => {
  expect(needsArchive(timeline, unixS * 1000)).toBe(isAsked);
});

test("the nearest second is named in local time", async () => {
  vi.mocked(call).mockRejectedValue(new ApiError(11, "The nearest second is 2026-01-15T09:30:00Z"));
  await expect(archivedAt(1000, signal)).rejects.toThrow(`is ${localTime(Date.UTC(2026, 0, 15, 9, 30))}`);
});

test("a compacted deletion is read at the two ends, not at its revision", async () => {
  const { compact_revision, header } = timeline;
  const change = {
    key: "YQ==",
    before: { mod_revision: "2", version: "1" },
    after: { mod_revision: compact_revision },
  };
  vi.mocked(call).mockImplementation(async (path) =>
    path === "browse/timeline" ? timeline : { since: "4", revision: header.revision, changes: [change] },
  );
  const { changes } = await listChanges({ span: under(""), since: "4", onlyDeleted: true }, 10, signal);
  expect(changes).toMatchObject([{ kind: "deleted", earlier: "4", later: header.revision, isExact: false }]);
});

test("a tree of the present does not make the member restore its compacted revision", async () => {
  const paths: string[] = [];
  vi.mocked(call).mockImplementation(async (path) => {
    paths.push(path);
    if (path === "kv/range") throw new ApiError(11, "required revision has been compacted");
  });
  const browse = callOutsideArchive();
  await browse("browse/children", { span: {} });
  vi.setSystemTime(Date.now() + 60_000);
  onTestFinished(() => void vi.useRealTimers());
  await expect(browse("browse/outline", { span: {} })).rejects.toThrow("compacted");
  expect(paths).toEqual(["browse/children", "kv/range"]);
});
