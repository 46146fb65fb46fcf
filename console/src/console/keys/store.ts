// Reads of single keys, and writes that happen only if nobody else was quicker.

import { fromWire, toWire, type Bytes } from "../api/bytes.ts";
import { call, change } from "../api/client.ts";
import { needsBrowse } from "../api/errors.ts";
import type { KeyValue, RangeResponse, TxnResponse } from "../api/messages.ts";
import { POLL_MS } from "../limits.ts";
import { bounds, reading, type Span } from "./span.ts";

export const readingKey = (key: Bytes, revision = "") => reading({ key, end: "" }, revision);

export async function readKey(key: Bytes, revision = "", signal?: AbortSignal): Promise<KeyValue | null> {
  // Only Browse reads from the archive.
  if (revision) return (await readKeysOf({ key, end: "" }, [key], revision, signal)).get(key) ?? null;
  return (await call<RangeResponse>("kv/range", readingKey(key), signal)).kvs?.[0] ?? null;
}

/** Reads some keys of a span, also from the archive. Returns those that exist. */
export async function readKeysOf(span: Span, keys: Bytes[], revision: string, signal?: AbortSignal) {
  const found = new Map<Bytes, KeyValue>();
  for (let done = 0; done < keys.length;) {
    const request = { span: reading(span, revision), keys: keys.slice(done).map(toWire) };
    const page = await call<{ read: number; kvs?: KeyValue[] }>("browse/read", request, signal);
    for (const kv of page.kvs ?? []) found.set(fromWire(kv.key), kv);
    done += page.read;
  }
  return found;
}

export async function readValue(key: Bytes, revision: string, signal?: AbortSignal): Promise<Bytes | null> {
  const found = await readKey(key, revision, signal);
  return found && fromWire(found.value);
}

/**
 * A `call` for Browse that fails once its revision is compacted. The member would restore that revision
 * from its archive, which is much work for a page that only wants the present.
 */
export function callOutsideArchive(): typeof call {
  let checkedMs = Date.now();
  return async (path, request, signal) => {
    if (Date.now() > checkedMs + POLL_MS) {
      const { span } = request as { span: object };
      await call("kv/range", { ...span, range_end: "", count_only: true }, signal);
      checkedMs = Date.now();
    }
    return call(path, request, signal);
  };
}

/** The number of keys of a span. Only with `isPast` is it looked for in the archive. */
export async function countKeys(
  span: Span,
  revision: string,
  isPast: boolean,
  signal: AbortSignal,
): Promise<string> {
  const request = reading(span, revision);
  try {
    return (await call<RangeResponse>("kv/range", { ...request, count_only: true }, signal)).count ?? "0";
  } catch (error) {
    if (!isPast || !needsBrowse(error)) throw error;
    return (await call<{ children?: string }>("browse/outline", { span: request }, signal)).children ?? "0";
  }
}

/** The condition that a key was last written at this revision, or with "0" that it does not exist. */
export const isAt = (key: Bytes, revision: string) => ({
  key: toWire(key),
  target: "MOD",
  mod_revision: revision,
});

/** The condition that no key of a span was put after this revision. */
export const isNotAfter = (span: Span, revision: string) => ({
  ...bounds(span),
  target: "MOD",
  result: "LESS",
  mod_revision: String(BigInt(revision) + 1n),
});

/** Puts a key, which keeps its lease, if it is still as it was seen. Otherwise returns what it is now. */
export async function save(key: Bytes, value: Bytes, seen: KeyValue | null) {
  const { succeeded = false, responses } = await change<TxnResponse>("kv/txn", {
    compare: [isAt(key, seen?.mod_revision ?? "0")],
    success: [
      { request_put: { key: toWire(key), value: toWire(value), ignore_lease: Boolean(seen?.lease) } },
    ],
    failure: [{ request_range: { key: toWire(key) } }],
  });
  return { succeeded, theirs: responses?.[0]?.response_range?.kvs?.[0] ?? null };
}

/** Deletes the keys of a span, unless one was put after the revision that was seen. */
export async function remove(span: Span, seen: string) {
  const { succeeded } = await change<TxnResponse>("kv/txn", {
    compare: [isNotAfter(span, seen)],
    success: [{ request_delete_range: bounds(span) }],
  });
  if (!succeeded)
    throw new Error("Nothing was deleted: someone else has written here meanwhile. Look at it again first.");
}
