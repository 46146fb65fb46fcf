// Reads leases, as far as the rights of the user go.

import { fromWire, show, toWire, type Bytes } from "../api/bytes.ts";
import { call, change } from "../api/client.ts";
import { isDenied } from "../api/errors.ts";
import type { RangeResponse } from "../api/messages.ts";
import { LEASED_KEYS_MAX } from "../limits.ts";
import { session } from "../shell/session.svelte.ts";

export interface Lease {
  id: string;
  /** Zero if the lease has ended. */
  grantedMs: number;
  /** When it expires unless it is renewed, by `performance.now`. */
  deadline: number;
  /** Null if the user may not read all of them. */
  keys: Bytes[] | null;
}

/** The ids of all leases. A user who may not list them gets those of the first keys it may read. */
export async function listLeases(signal: AbortSignal): Promise<{ ids: string[]; isComplete: boolean }> {
  try {
    const { leases = [] } = await call<{ leases?: { ID: string }[] }>("lease/leases", {}, signal);
    return { ids: leases.map(({ ID }) => ID).sort(), isComplete: true };
  } catch (error) {
    if (!isDenied(error)) throw error;
  }
  const ids = new Set<string>();
  for (const { key, end } of session.grants.filter(({ read }) => read)) {
    // With keys_only the response would have no leases.
    const request = { key: toWire(key), range_end: toWire(end), limit: LEASED_KEYS_MAX };
    const { kvs = [] } = await call<RangeResponse>("kv/range", request, signal);
    for (const { lease } of kvs) if (lease) ids.add(lease);
  }
  return { ids: [...ids].sort(), isComplete: false };
}

export async function readLease(id: string, signal?: AbortSignal, withKeys = true): Promise<Lease> {
  type Response = { TTL?: string; grantedTTL?: string; keys?: string[] };
  const asked = performance.now();
  try {
    const {
      TTL = 0,
      grantedTTL = 0,
      keys = [],
    } = await call<Response>("lease/timetolive", { ID: id, keys: withKeys }, signal);
    return {
      id,
      grantedMs: Number(grantedTTL) * 1000,
      deadline: asked + Number(TTL) * 1000,
      keys: withKeys ? keys.map((key) => fromWire(key)).sort() : null,
    };
  } catch (error) {
    if (withKeys && isDenied(error)) return readLease(id, signal, false);
    throw error;
  }
}

/** Revokes a lease unless it has a key that was not seen. The API has no compare, so it is read first. */
export async function revokeLease(id: string, seen: Bytes[]) {
  const known = new Set(seen);
  const { keys } = await readLease(id);
  const added = keys?.find((key) => !known.has(key));
  if (!keys || added) {
    const what = added ? show(added) : "a key that you may not read";
    throw new Error(
      `Not revoked: ${what} was attached meanwhile. Look at the keys of the lease again first.`,
    );
  }
  await change("lease/revoke", { ID: id });
}

/** The reverse of `hexId`. */
export function parseId(hex: string): string {
  const [, sign, digits] = /^(-?)([0-9a-f]{1,16})$/i.exec(hex) ?? [];
  const id = digits ? BigInt(`0x${digits}`) * (sign ? -1n : 1n) : undefined;
  if (id !== undefined && id === BigInt.asIntN(64, id)) return String(id);
  throw new Error(
    "A lease id has up to 16 hexadecimal digits, and is at most 7fffffffffffffff. Choose one from the list.",
  );
}
