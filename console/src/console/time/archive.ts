// What can be read of the past: the member's own history, and before that its archive.

import { call } from "../api/client.ts";
import { ApiError } from "../api/errors.ts";
import { EXACT_TIMES_MS } from "../limits.ts";
import { isCompacted, localTime, revisionAt, type Timeline } from "./timeline.ts";

/** The first and the last of consecutive revisions. */
export type Run = [first: number, last: number];

/** Whether the member has dropped a revision, so that at most the archive has it. */
export const isDropped = ({ compact_revision = "0" }: Timeline, revision: string) =>
  revision !== "" && Number(revision) < Number(compact_revision);

/** The revisions that can be read, in order. A restore of the cluster leaves a huge gap between two runs. */
export function readableRuns({ archived = [], compact_revision = "1", header }: Timeline): Run[] {
  const all = archived.map(({ first, last }): Run => [Number(first.revision), Number(last.revision)]);
  all.push([Number(compact_revision), Number(header.revision)]);
  const runs: Run[] = [];
  for (const [first, last] of all.sort(([a], [b]) => a - b)) {
    const before = runs.at(-1);
    if (before && first <= before[1] + 1) before[1] = Math.max(before[1], last);
    else runs.push([first, last]);
  }
  return runs;
}

/** Whether a revision is between two runs. The listed end of the archive lags, so what follows it may be there. */
export function isInGap(timeline: Timeline, revision: number): boolean {
  const runs = readableRuns(timeline);
  const isListed = timeline.archived?.some(({ last }) => revision < Number(last.revision)) ?? false;
  return isListed && runs.some(([, last], at) => last < revision && revision < (runs[at + 1]?.[0] ?? 0));
}

/** The number of readable revisions before this one, which is its place on a slider without gaps. */
export const placeOf = (runs: Run[], revision: number) =>
  runs.reduce((sum, [first, last]) => sum + Math.max(0, Math.min(last + 1, revision) - first), 0);

/** The inverse of `placeOf`. */
export function revisionIn(runs: Run[], place: number): number {
  for (const [first, last] of runs) {
    if (first + place <= last) return first + place;
    place -= last + 1 - first;
  }
  return runs.at(-1)![1];
}

/** The revision of a time by the member's samples; empty if it is unknown or compacted. */
export const sampledAt = (timeline: Timeline, unixMs: number) =>
  isCompacted(timeline, unixMs) ? "" : (revisionAt(timeline, unixMs) ?? "");

/** Whether the archive knows the revision of a time better than the samples do. */
export function needsArchive(timeline: Timeline, unixMs: number): boolean {
  if (!timeline.archived || !(unixMs > 0)) return false;
  // The first sample is from the start of the member, not from the beginning of its second.
  const firstMs = Number(timeline.moments?.[0]?.unix_s ?? 0) * 1000;
  return !sampledAt(timeline, unixMs) || unixMs <= Math.max(firstMs, timeline.readMs - EXACT_TIMES_MS);
}

/** Looks a time up in the archive, which the member has to list for that. */
export async function archivedAt(unixMs: number, signal: AbortSignal): Promise<string> {
  try {
    const request = { unix_s: Math.floor(unixMs / 1000) };
    return (await call<Timeline>("browse/timeline", request, signal)).found!.revision;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    // The user has typed a local time.
    const message = error.message.replace(/\d{4}-\d\d-\d\dT[\d:]{8}Z/g, (utc) => localTime(Date.parse(utc)));
    throw new ApiError(error.code, message);
  }
}
