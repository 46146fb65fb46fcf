// Ranges of keys.

import { prefixEnd, toWire, type Bytes } from "../api/bytes.ts";

/** The keys from `key` to before `end`. An `end` of "\0" means that there is none. */
export interface Span {
  key: Bytes;
  end: Bytes;
}

export const under = (prefix: Bytes): Span => ({ key: prefix || "\0", end: prefixEnd(prefix) });
export const only = (key: Bytes): Span => ({ key, end: `${key}\0` });
export const has = (span: Span, key: Bytes) => span.key <= key && (span.end === "\0" || key < span.end);

/** The keys that are in both, if there can be any. */
export function overlap(a: Span, b: Span): Span | undefined {
  const key = a.key > b.key ? a.key : b.key;
  const end = [a.end, b.end].filter((end) => end !== "\0").sort()[0] ?? "\0";
  return has({ key, end }, key) ? { key, end } : undefined;
}

export const bounds = ({ key, end }: Span) => ({ key: toWire(key), range_end: toWire(end) });

export const isRevision = (text: string) => /^[1-9]\d{0,17}$/.test(text);

/** A revision as a request has it. It may come from a link; an empty one leaves the choice to the member. */
export function onWire(revision: string): string {
  if (!revision || isRevision(revision)) return revision || "0";
  throw new Error("The revision in this link is not a whole number above 0. Choose a moment above.");
}

/**
 * The fields of a read; an empty revision means the newest. It is serializable, so that keys can be
 * looked at without a quorum. Every change is guarded, so a stale read does no harm.
 */
export const reading = (span: Span, revision = "") => ({
  ...bounds(span),
  revision: onWire(revision),
  serializable: true,
});
