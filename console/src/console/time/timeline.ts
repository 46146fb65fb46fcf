// Revisions by time and times by revision, from the samples of the member.

import { call } from "../api/client.ts";
import type { Header } from "../api/messages.ts";

interface Sample {
  unix_s: string;
  revision: string;
}

export interface Timeline {
  header: Header;
  compact_revision?: string;
  moments?: Sample[];
  /** What the caller can read from the archive, oldest first. */
  archived?: { first: Sample; last: Sample }[];
  /** The answer to a request for a second. */
  found?: Sample;
  /** When the page read it. */
  readMs: number;
}

export async function readTimeline(signal?: AbortSignal): Promise<Timeline> {
  return { ...(await call<Timeline>("browse/timeline", {}, signal)), readMs: Date.now() };
}

/** The newest revision at a time; unknown before the first sample. It may be compacted. */
export function revisionAt({ moments = [] }: Timeline, unixMs: number): string | undefined {
  return moments.findLast(({ unix_s }) => Number(unix_s) * 1000 <= unixMs)?.revision;
}

/** Whether all up to a time is compacted. The first sample is the last one before the compact revision. */
export function isCompacted(timeline: Timeline, unixMs: number): boolean {
  const revision = revisionAt(timeline, unixMs) ?? timeline.moments?.[0]?.revision;
  return Number(revision) < Number(timeline.compact_revision);
}

/** The time by which a revision was written, if there is a sample from before it. */
export function timeOf({ header, moments = [], readMs }: Timeline, revision: string): number | undefined {
  const wanted = Number(revision);
  const at = moments.findIndex((moment) => Number(moment.revision) >= wanted);
  // What is newer than all samples was written in the last second.
  if (at < 0) return moments.length && wanted <= Number(header.revision) ? readMs : undefined;
  return at > 0 ? Number(moments[at]!.unix_s) * 1000 : undefined;
}

/** When a revision was written, in words. */
export function whenOf(timeline: Timeline, revision: string): string {
  const [time, first] = [timeOf(timeline, revision), timeline.moments?.[0]];
  return time || !first ? localTime(time) : `before ${localTimeOf(first)}`;
}

/** A local time in the form that a field for date and time takes: 2026-01-15 09:30:00. */
export function localTime(unixMs: number | undefined): string {
  if (unixMs === undefined) return "";
  const shifted = new Date(unixMs - new Date(unixMs).getTimezoneOffset() * 60_000);
  return shifted.toISOString().slice(0, 19).replace("T", " ");
}

export const localTimeOf = ({ unix_s }: Sample) => localTime(Number(unix_s) * 1000);

/** Leaves out the date of a local time if it is today's. */
export const withoutToday = (text: string) =>
  text.replace(localTime(Date.now()).slice(0, "2026-01-15 ".length), "");
