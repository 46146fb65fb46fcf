// What a restore will do, and the one transaction that does it.

import { toWire, type Bytes } from "../api/bytes.ts";
import { call } from "../api/client.ts";
import type { TxnResponse } from "../api/messages.ts";
import { GUARDED_KEYS_MAX } from "../limits.ts";
import { reading, type Span } from "../keys/span.ts";
import { isAt, isNotAfter } from "../keys/store.ts";
import { count, size } from "../ui/format.ts";

export interface Step {
  key: Bytes;
  /** Null deletes the key. */
  value: Bytes | null;
  /** The revision at which the key was last written, or "0" if it does not exist. */
  seen: string;
}

export interface Plan {
  /** In the order of their keys. */
  steps: Step[];
  /** The revision at which the keys were seen. */
  revision: string;
}

interface Limits {
  txnOpsMax: number;
  requestBytesMax: number;
}

export function chunks<T>(items: T[], length: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / length) }, (_, n) =>
    items.slice(n * length, (n + 1) * length),
  );
}

/** A nested transaction may have the operations that its parent leaves, so each level gets half. */
const groupLength = ({ txnOpsMax }: Limits) => Math.floor(txnOpsMax / 2);

/** Throws if one transaction cannot take so many keys and bytes. */
export function checkFits(keys: number, bytes: number, limits: Limits) {
  const keysMax = Math.max(limits.txnOpsMax, groupLength(limits) ** 2);
  const reject = (most: string, flag: string) => {
    throw new Error(
      `This is more than the ${most} of one transaction. Choose a longer prefix, or raise ${flag}.`,
    );
  };
  if (keys > keysMax) reject(`${count(keysMax)} keys`, "--max-txn-ops");
  if (bytes > limits.requestBytesMax) reject(size(limits.requestBytesMax), "--max-request-bytes");
}

/**
 * Runs all steps or none. With more steps than conditions are allowed, a condition covers a range of
 * keys: it fails for any put in the range, but not for a deletion, so each key is also checked just
 * before.
 */
export async function run({ steps, revision }: Plan, limits: Limits): Promise<TxnResponse> {
  checkFits(steps.length, 0, limits);
  if (steps.length <= limits.txnOpsMax) {
    return call("kv/txn", {
      compare: steps.map(isAsSeen),
      success: steps.map(operation),
    });
  }
  const groups = chunks(steps, groupLength(limits));
  const spans = groups.map((group) => ({ key: group[0]!.key, end: `${group.at(-1)!.key}\0` }));
  await checkGuarded(spans);
  const checks = chunks(steps.map(isAsSeen), limits.txnOpsMax).map((compare) =>
    call<TxnResponse>("kv/txn", { compare }),
  );
  const failed = (await Promise.all(checks)).find(({ succeeded }) => !succeeded);
  if (failed) return failed;
  return call("kv/txn", {
    compare: spans.map((span) => isNotAfter(span, revision)),
    success: groups.map((group) => ({ request_txn: { success: group.map(operation) } })),
  });
}

async function checkGuarded(spans: Span[]) {
  const success = spans.map((span) => ({ request_range: { ...reading(span), count_only: true } }));
  const { responses = [] } = await call<TxnResponse>("kv/txn", { success });
  const keys = responses.reduce((sum, { response_range }) => sum + Number(response_range?.count ?? 0), 0);
  if (keys <= GUARDED_KEYS_MAX) return;
  throw new Error(
    `These keys lie among ${count(keys)} others, and guarding them would hold up all writes. Choose a longer prefix.`,
  );
}

const isAsSeen = ({ key, seen }: Step) => isAt(key, seen);

function operation({ key, value }: Step) {
  if (value === null) return { request_delete_range: { key: toWire(key) } };
  return { request_put: { key: toWire(key), value: toWire(value) } };
}
