// What a restore will do, and the transactions that do it.

import { toWire, type Bytes } from "../api/bytes.ts";
import { call, change } from "../api/client.ts";
import type { RangeResponse, TxnResponse } from "../api/messages.ts";
import { GUARDED_KEYS_MAX, RESTORED_BYTES_MAX, RESTORED_KEYS_MAX } from "../limits.ts";
import { reading, type Span } from "../keys/span.ts";
import { isAt, isNotAfter } from "../keys/store.ts";
import { count, size } from "../ui/format.ts";

export interface Step {
  key: Bytes;
  /** Null deletes the key. */
  value: Bytes | null;
  /** The revision at which the key was last written, or "0" if it does not exist. */
  seen: string;
  /** Whether the value had a lease, and whether the live key has one. */
  hadLease: boolean;
  hasLease: boolean;
}

export interface Plan {
  /** In the order of their keys. A key that has its value already has no step. */
  steps: Step[];
  /** The revision at which the keys were seen. */
  revision: string;
}

export interface Limits {
  txnOpsMax: number;
  requestBytesMax: number;
}

/** The most that a request needs beside keys and values: for each step, and once. */
const [STEP_BYTES, REQUEST_BYTES] = [48, 1024];

/** Splits items into runs of at most `length`, and of at most `bytesMax` unless one item is larger. */
export function chunks<T>(items: T[], length: number, bytesMax = 0, bytesOf: (item: T) => number = () => 0) {
  const runs: T[][] = [];
  let bytes = 0;
  for (const item of items) {
    bytes += bytesOf(item);
    if (runs.length && runs.at(-1)!.length < length && bytes <= bytesMax) runs.at(-1)!.push(item);
    else [runs[runs.length], bytes] = [[item], bytesOf(item)];
  }
  return runs;
}

/** Throws if the page cannot hold a plan of so many keys and bytes. */
export function checkFits(keys: number, bytes: number) {
  if (keys <= RESTORED_KEYS_MAX && bytes <= RESTORED_BYTES_MAX) return;
  throw new Error(
    `This is more than the ${count(RESTORED_KEYS_MAX)} keys or ${size(RESTORED_BYTES_MAX)} that the page restores. Choose a longer prefix.`,
  );
}

/** A nested transaction may have the operations that its parent leaves, so each level gets half. */
const groupLength = ({ txnOpsMax }: Limits) => Math.floor(txnOpsMax / 2);

/** The most steps of a transaction. Among very many other keys, guards for ranges would hold up all writes. */
export async function partLength(steps: Step[], limits: Limits, signal: AbortSignal): Promise<number> {
  if (steps.length <= limits.txnOpsMax) return limits.txnOpsMax;
  const request = { ...reading(spanOf(steps)), count_only: true };
  const isCrowded = Number((await call<RangeResponse>("kv/range", request, signal)).count) > GUARDED_KEYS_MAX;
  return isCrowded ? limits.txnOpsMax : Math.max(limits.txnOpsMax, groupLength(limits) ** 2);
}

/** Splits steps into as few transactions as the member accepts. A key is in its operation and its guards. */
export function partsOf(steps: Step[], length: number, { requestBytesMax }: Limits): Step[][] {
  const bytesOf = ({ key, value }: Step) => 3 * key.length + (value?.length ?? 0) + STEP_BYTES;
  return chunks(steps, length, requestBytesMax - REQUEST_BYTES, bytesOf);
}

/**
 * Runs all steps of a part or none. With more steps than conditions are allowed, each key is checked
 * just before, and a condition covers a range of keys: it fails for any put since, but not for a deletion.
 */
export async function run(steps: Step[], limits: Limits): Promise<TxnResponse> {
  if (steps.length <= limits.txnOpsMax)
    return change("kv/txn", { compare: steps.map(isAsSeen), success: steps.map(operation) });
  const { header } = await call<TxnResponse>("kv/txn");
  const checks = chunks(steps.map(isAsSeen), limits.txnOpsMax).map((compare) =>
    call<TxnResponse>("kv/txn", { compare }),
  );
  const failed = (await Promise.all(checks)).find(({ succeeded }) => !succeeded);
  if (failed) return failed;
  const groups = chunks(steps, groupLength(limits));
  return change("kv/txn", {
    compare: groups.map((group) => isNotAfter(spanOf(group), header.revision)),
    success: groups.map((group) => ({ request_txn: { success: group.map(operation) } })),
  });
}

const spanOf = (steps: Step[]): Span => ({ key: steps[0]!.key, end: `${steps.at(-1)!.key}\0` });
const isAsSeen = ({ key, seen }: Step) => isAt(key, seen);

function operation({ key, value, hasLease }: Step) {
  if (value === null) return { request_delete_range: { key: toWire(key) } };
  return { request_put: { key: toWire(key), value: toWire(value), ignore_lease: hasLease } };
}
