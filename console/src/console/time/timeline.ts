// Revisions by time and times by revision, from the samples of the member.

import { call } from "../api/client.ts";
import type { Header } from "../api/messages.ts";

export interface Timeline {
  header: Header;
  compact_revision?: string;
  moments?: { unix_s: string; revision: string }[];
}

export const readTimeline = (signal?: AbortSignal) => call<Timeline>("browse/timeline", {}, signal);

/** The newest revision at a time; unknown before the first sample. */
export function revisionAt({ moments = [] }: Timeline, unixMs: number): string | undefined {
  return moments.findLast(({ unix_s }) => Number(unix_s) * 1000 <= unixMs)?.revision;
}

/** The time by which a revision was written, if there are samples from before and after it. */
export function timeOf({ moments = [] }: Timeline, revision: string): number | undefined {
  const wanted = Number(revision);
  const at = moments.findIndex((moment) => Number(moment.revision) >= wanted);
  return at > 0 ? Number(moments[at]!.unix_s) * 1000 : undefined;
}

/** A local time in the form that a field for date and time takes: 2026-01-15 09:30:00. */
export function localTime(unixMs: number | undefined): string {
  if (unixMs === undefined) return "";
  const shifted = new Date(unixMs - new Date(unixMs).getTimezoneOffset() * 60_000);
  return shifted.toISOString().slice(0, 19).replace("T", " ");
}
