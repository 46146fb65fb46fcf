// What changed between two revisions, and the plan that takes it back.

import { fromWire, type Bytes } from "../api/bytes.ts";
import { call } from "../api/client.ts";
import type { TxnResponse } from "../api/messages.ts";
import { LIST_BATCH } from "../limits.ts";
import { reading, type Span } from "../keys/span.ts";
import { readingKey } from "../keys/store.ts";
import { session } from "../shell/session.svelte.ts";
import { count } from "../ui/format.ts";
import { checkFits, chunks, type Plan, type Step } from "./plan.ts";

/** A revision of a key. A deletion has no version. */
export interface KeyVersion {
  mod_revision: string;
  version?: string;
  bytes?: string;
}

export interface Change {
  key: Bytes;
  kind: "created" | "changed" | "deleted";
  /** A revision at which the key had its earlier value, and the stored bytes of that. */
  earlier: string;
  earlierBytes: number;
  /** The revision of the last write or of the deletion. */
  written: string;
}

interface Query {
  span: Span;
  /** Empty for the oldest revision. */
  since: string;
  until?: string;
  onlyDeleted?: boolean;
}

interface ChangesResponse {
  revision: string;
  since: string;
  changes?: { key: string; before?: KeyVersion; after: KeyVersion }[];
  next?: string;
}

/** Reads changes in the order of their keys, until there are `wanted` or no more. */
export async function readChanges(query: Query, wanted: number, signal: AbortSignal) {
  let { span, since, until = "" } = query;
  const changes: Change[] = [];
  while (span.key && changes.length < wanted) {
    const request = { span: reading(span, until), since: since || "0", only_deleted: query.onlyDeleted };
    const page = await call<ChangesResponse>("browse/changes", request, signal);
    [span, since, until] = [{ ...span, key: fromWire(page.next) }, page.since, page.revision];
    for (const { key, before, after } of page.changes ?? []) {
      changes.push({
        key: fromWire(key),
        kind: !before ? "created" : after.version ? "changed" : "deleted",
        earlier: query.onlyDeleted ? String(BigInt(after.mod_revision) - 1n) : since,
        earlierBytes: Number(before?.bytes ?? 0),
        written: after.mod_revision,
      });
    }
  }
  if (BigInt(since) > BigInt(until))
    throw new Error(`Revision ${since} is after ${until}. Choose an earlier one to begin with.`);
  return { changes, since, until, more: span.key !== "" };
}

/** Plans the return from the newest state to that at `since`, or the return of deleted keys. */
export async function planReturn(query: Omit<Query, "until">, signal: AbortSignal): Promise<Plan> {
  const { changes, until, more } = await readChanges(query, LIST_BATCH, signal);
  if (more)
    throw new Error(
      `More than ${count(LIST_BATCH)} keys have changed here. Choose a longer prefix, or a later moment.`,
    );
  const puts = changes.filter(({ kind }) => kind !== "created");
  checkFits(
    puts.length,
    puts.reduce((sum, { earlierBytes }) => sum + earlierBytes, 0),
    session,
  );
  const values = new Map<Bytes, Bytes>();
  for (const batch of chunks(puts, session.txnOpsMax)) {
    const success = batch.map(({ key, earlier }) => ({ request_range: readingKey(key, earlier) }));
    const { responses } = await call<TxnResponse>("kv/txn", { success }, signal);
    batch.forEach(({ key }, at) => values.set(key, fromWire(responses![at]!.response_range!.kvs![0]!.value)));
  }
  const step = ({ key, kind, written }: Change): Step => ({
    key,
    value: values.get(key) ?? null,
    seen: kind === "deleted" ? "0" : written,
  });
  return { steps: changes.map(step), revision: until };
}
