// Compares a snapshot with the live keys by their values, so it may come from another cluster.

import { fromWire, toArray, type Bytes } from "../api/bytes.ts";
import { call } from "../api/client.ts";
import type { RangeResponse } from "../api/messages.ts";
import { COMPARED_KEYS } from "../limits.ts";
import { has, reading, type Span } from "../keys/span.ts";
import { checkFits, type Plan } from "../time/plan.ts";
import { checkCount, digest, storedValue, type Snapshot } from "./snapshot.ts";

export interface Compared {
  key: Bytes;
  /** What has happened since the snapshot. */
  kind: "created" | "changed" | "deleted" | "equal";
  /** The revision of the live key, or "0". */
  seen: string;
  hasLease: boolean;
}

export const differs = ({ kind }: Compared) => kind !== "equal";

/** All keys of both sides in order, and the live revision. `progress` gets the number so far. */
export async function compare(
  snapshot: Snapshot,
  span: Span,
  signal: AbortSignal,
  progress?: (keys: number) => void,
) {
  // Descending, so that the next key is the last.
  const stored = [...snapshot.keys.keys()]
    .filter((key) => has(span, key))
    .sort()
    .reverse();
  const items: Compared[] = [];
  const passDeleted = () => items.push({ key: stored.pop()!, kind: "deleted", seen: "0", hasLease: false });
  let revision = "";
  for (let rest = span, more = true; more;) {
    const page = await call<RangeResponse>(
      "kv/range",
      { ...reading(rest, revision), limit: COMPARED_KEYS },
      signal,
    );
    checkCount(Number(page.count ?? 0));
    revision ||= page.header.revision;
    for (const kv of page.kvs ?? []) {
      const key = fromWire(kv.key);
      while (stored.length && stored.at(-1)! < key) passDeleted();
      const old = stored.at(-1) === key && snapshot.keys.get(stored.pop()!);
      const isEqual = old && old.digest === digest(toArray(fromWire(kv.value)));
      items.push({
        key,
        kind: isEqual ? "equal" : old ? "changed" : "created",
        seen: kv.mod_revision,
        hasLease: Boolean(kv.lease),
      });
    }
    [rest, more] = [{ ...span, key: `${items.at(-1)?.key}\0` }, page.more ?? false];
    progress?.(items.length);
  }
  while (stored.length) passDeleted();
  return { items, revision };
}

/** Plans the return of the live keys of a span to those of the snapshot. */
export async function planFrom(snapshot: Snapshot, span: Span, signal: AbortSignal): Promise<Plan> {
  const { items, revision } = await compare(snapshot, span, signal);
  const different = items.filter(differs);
  const puts = different.flatMap(({ key }) => snapshot.keys.get(key) ?? []);
  checkFits(
    different.length,
    puts.reduce((sum, { length }) => sum + length, 0),
  );
  const steps = [];
  for (const { key, seen, hasLease } of different) {
    const hadLease = snapshot.keys.get(key)?.hasLease ?? false;
    steps.push({ key, seen, hadLease, hasLease, value: await storedValue(snapshot, key) });
  }
  return { steps, revision };
}
