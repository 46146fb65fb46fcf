// What changed between two revisions, and the plan that takes it back.

import { fromWire, type Bytes } from "../api/bytes.ts";
import { call } from "../api/client.ts";
import { needsBrowse } from "../api/errors.ts";
import type { KeyValue, TxnResponse } from "../api/messages.ts";
import { READ_BYTES_MAX, RESTORED_KEYS_MAX } from "../limits.ts";
import { onWire, reading, type Span } from "../keys/span.ts";
import { readingKey, readKeysOf } from "../keys/store.ts";
import { session } from "../shell/session.svelte.ts";
import { isDropped } from "./archive.ts";
import type { Kind } from "./ChangeRow.svelte";
import { checkFits, chunks, type Plan, type Step } from "./plan.ts";
import { readTimeline } from "./timeline.ts";

/** A revision of a key. A deletion has no version. */
export interface KeyVersion {
  mod_revision: string;
  version?: string;
  bytes?: string;
}

export interface Change {
  key: Bytes;
  kind: Kind;
  /** A revision at which the key had its earlier value. */
  earlier: string;
  /** The revision of the last write or of the deletion. */
  written: string;
  /** False for a compacted deletion, of which it is only known that it was not after `written`. */
  isExact: boolean;
  /** A revision at which the key has its later value. */
  later: string;
  /** The stored sizes at both; zero where the key does not exist. */
  earlierBytes: number;
  writtenBytes: number;
}

interface Query {
  span: Span;
  /** Empty for the oldest revision. */
  since: string;
  until?: string;
  onlyDeleted?: boolean;
}

interface KeyChange {
  key: string;
  before?: KeyVersion;
  after: KeyVersion;
}

interface ChangesResponse {
  revision: string;
  since: string;
  changes?: KeyChange[];
  next?: string;
}

/** The most by which the stored sizes of equal values differ: the revisions, the version and the lease. */
const NUMBERS_BYTES = 48;

/**
 * Lists at least `wanted` keys that were written, if there are so many. Those that were created and
 * deleted again are "transient", and those that have their earlier value are "equal". From a revision
 * in the archive, only two states are compared, so none is found to be transient.
 */
export async function listChanges(query: Query, wanted: number, signal: AbortSignal) {
  const found = await readChanges(query, wanted, signal);
  if (query.onlyDeleted) return found;
  const { since, until } = found;
  const span = { ...query.span, end: found.next || query.span.end };
  const deleted = found.isArchived
    ? { changes: [], next: "" }
    : await readChanges({ span, since, until, onlyDeleted: true }, wanted, signal);
  const next = deleted.next || found.next;
  const known = new Set(found.changes.map(({ key }) => key));
  const transient = deleted.changes.filter(({ key }) => !known.has(key));
  for (const change of transient) change.kind = "transient";
  const changes = found.changes.filter(({ key }) => !next || key < next).concat(transient);
  const suspects = changes.filter(
    (change) =>
      change.kind === "changed" && Math.abs(change.earlierBytes - change.writtenBytes) <= NUMBERS_BYTES,
  );
  for await (const { change, before, after } of readSides(suspects, until, signal))
    if (before!.value === after!.value) change.kind = "equal";
  return { ...found, changes: changes.sort((a, b) => (a.key < b.key ? -1 : 1)), next };
}

/** Plans the return from the newest state to that at `since`, or the return of deleted keys. */
export async function planReturn(
  query: Omit<Query, "until">,
  signal: AbortSignal,
  onread?: (share: number) => void,
): Promise<Plan> {
  const { changes, until } = await readChanges(query, RESTORED_KEYS_MAX + 1, signal);
  checkFits(
    changes.length,
    changes.reduce((sum, { earlierBytes }) => sum + earlierBytes, 0),
  );
  const steps: Step[] = [];
  let read = 0;
  for await (const { change, before, after } of readSides(changes, until, signal)) {
    onread?.(++read / changes.length);
    if (before && after && before.value === after.value) continue;
    steps.push({
      key: change.key,
      value: before ? fromWire(before.value) : null,
      seen: after?.mod_revision ?? "0",
      hadLease: Boolean(before?.lease),
      hasLease: Boolean(after?.lease),
    });
  }
  return { steps, revision: until };
}

/** Reads changes in the order of their keys, until there are `wanted` or no more. */
async function readChanges(query: Query, wanted: number, signal: AbortSignal) {
  let { span, since, until = "" } = query;
  const listed: KeyChange[] = [];
  while (span.key && listed.length < wanted) {
    const request = { span: reading(span, until), since: onWire(since), only_deleted: query.onlyDeleted };
    const page = await call<ChangesResponse>("browse/changes", request, signal);
    [span, since, until] = [{ ...span, key: fromWire(page.next) }, page.since, page.revision];
    listed.push(...(page.changes ?? []));
  }
  if (BigInt(since) > BigInt(until))
    throw new Error(`Revision ${since} is after ${until}. Choose an earlier one to begin with.`);
  // Read last, so that it has any compaction that the pages have met.
  const timeline = await readTimeline(signal);
  const isArchived = timeline.archived !== undefined && isDropped(timeline, since);
  const changes = listed.map(({ key, before, after }): Change => {
    // The member keeps few revisions of the archive open, so values are read at the two ends.
    const isAtSince = !query.onlyDeleted || (isArchived && BigInt(before!.mod_revision) <= BigInt(since));
    return {
      key: fromWire(key),
      kind: !before ? "created" : after.version ? "changed" : "deleted",
      earlier: isAtSince ? since : String(BigInt(after.mod_revision) - 1n),
      written: after.mod_revision,
      isExact:
        !isArchived ||
        Boolean(after.version) ||
        BigInt(after.mod_revision) > BigInt(timeline.compact_revision!),
      later: isArchived ? until : after.mod_revision,
      earlierBytes: Number(before?.bytes ?? 0),
      writtenBytes: after.version ? Number(after.bytes) : 0,
    };
  });
  return { changes, since, until, next: span.key, timeline, isArchived };
}

/** Reads the keys of changes as they were before, and as they are at `until`. */
async function* readSides(changes: Change[], until: string, signal: AbortSignal) {
  const bytesOf = ({ earlierBytes, writtenBytes }: Change) => earlierBytes + writtenBytes;
  for (const batch of chunks(changes, session.txnOpsMax, READ_BYTES_MAX, bytesOf)) {
    const before = await readKeys(batch, ({ earlier }) => earlier, signal);
    const after = await readKeys(batch, () => until, signal);
    yield* batch.map((change, at) => ({ change, before: before[at], after: after[at] }));
  }
}

/** Reads ascending keys in a transaction, or by Browse where that is refused: in the archive, on a stand-by. */
async function readKeys(batch: Change[], revisionOf: (change: Change) => string, signal: AbortSignal) {
  try {
    const success = batch.map((change) => ({ request_range: readingKey(change.key, revisionOf(change)) }));
    const { responses } = await call<TxnResponse>("kv/txn", { success }, signal);
    return responses!.map(({ response_range }) => response_range!.kvs?.[0] ?? null);
  } catch (error) {
    if (!needsBrowse(error)) throw error;
  }
  const span = { key: batch[0]!.key, end: `${batch.at(-1)!.key}\0` };
  const found = new Map<Bytes, KeyValue>();
  for (const revision of new Set(batch.map(revisionOf))) {
    const keys = batch.filter((change) => revisionOf(change) === revision).map(({ key }) => key);
    for (const [key, kv] of await readKeysOf(span, keys, revision, signal)) found.set(key, kv);
  }
  return batch.map(({ key }) => found.get(key) ?? null);
}
