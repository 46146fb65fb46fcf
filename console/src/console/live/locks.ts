// Finds locks and elections, and reads who waits.
//
// Both are queues of keys `<name>/<lease in hex>`, each attached to that lease. The key that was
// created first holds the lock, or leads. In an election the keys have values, and so have those
// of services that register under their lease: nothing tells the two apart.

import { fromWire, prefixRange, type Bytes } from "../api/bytes.ts";
import { call, stream } from "../api/client.ts";
import type { KeyValue, RangeResponse, TxnResponse } from "../api/messages.ts";
import { bounds, type Span } from "../keys/span.ts";
import { LOCK_MATCHES_MAX, LOCK_SEARCH_PAUSE, LOCKS_MAX, WAITERS_MAX } from "../limits.ts";
import { session } from "../shell/session.svelte.ts";
import { hexId } from "../ui/format.ts";
import { readLease, type Lease } from "./leases.ts";

export interface Queue {
  name: Bytes;
  hasValues: boolean;
  /** The holder and the first waiters, and the number of all. */
  entries: KeyValue[];
  length: number;
  /** That of the holder. */
  lease: Lease;
}

/** The end of a key with a lease id that a member chose. */
const PATTERN = "/[0-9a-f]{11,16}$";

export class LockFinder {
  readonly #span: Span;
  #names: Bytes[] = [];
  #isComplete = true;
  #searchAt = 0;

  constructor(span: Span) {
    this.#span = span;
  }

  /** Reads the known queues. The search for new ones visits each key, so it is repeated less often. */
  async read(signal: AbortSignal): Promise<{ queues: Queue[]; isComplete: boolean }> {
    if (performance.now() >= this.#searchAt) await this.#search(signal);
    const requests = this.#names.map((name) => ({
      ...prefixRange(`${name}/`),
      sort_target: "CREATE",
      sort_order: "ASCEND",
      limit: WAITERS_MAX + 1,
    }));
    const queues = (await ranges(requests, signal)).map(async ({ kvs: entries = [], count }, index) => {
      if (!entries[0]) return [];
      const lease = await readLease(entries[0].lease ?? "0", signal, false);
      return [
        {
          name: this.#names[index]!,
          hasValues: entries.some(({ value }) => value),
          entries,
          length: Number(count),
          lease,
        },
      ];
    });
    return { queues: (await Promise.all(queues)).flat(), isComplete: this.#isComplete };
  }

  async #search(signal: AbortSignal) {
    const began = performance.now();
    const span = bounds(this.#span);
    const request = { span, pattern: PATTERN, regex: true, target: "KEYS", limit: LOCK_MATCHES_MAX };
    const samples = new Map<Bytes, { key: string }>();
    let isCut = false;
    for await (const { matches = [], next } of stream<{ matches?: { key: string }[]; next?: string }>(
      "browse/search",
      request,
      signal,
    )) {
      for (const { key } of matches) samples.set(nameOf(key), { key });
      isCut = Boolean(next);
    }
    // The first key is tried as well, so a lock with short ids is found if its name is the prefix.
    const found = await ranges([{ ...span, limit: 1 }, ...samples.values()], signal);
    const entries = found.flatMap(({ kvs = [] }) => kvs).filter(isEntry);
    const names = [...new Set(entries.map(({ key }) => nameOf(key)))];
    this.#names = names.slice(0, LOCKS_MAX);
    this.#isComplete = !isCut && names.length <= LOCKS_MAX;
    this.#searchAt = began + (performance.now() - began) * LOCK_SEARCH_PAUSE;
  }
}

const nameOf = (key: string): Bytes => fromWire(key).replace(/\/[^/]*$/, "");
const isEntry = ({ key, lease }: KeyValue) => lease && fromWire(key).endsWith(`/${hexId(lease)}`);

/** Reads ranges in as few transactions as the member allows. */
async function ranges(requests: object[], signal: AbortSignal): Promise<RangeResponse[]> {
  const results = [];
  for (let at = 0; at < requests.length; at += session.txnOpsMax) {
    const success = requests.slice(at, at + session.txnOpsMax).map((request_range) => ({ request_range }));
    const { responses = [] } = await call<TxnResponse>("kv/txn", { success }, signal);
    results.push(...responses.map(({ response_range }) => response_range!));
  }
  return results;
}
