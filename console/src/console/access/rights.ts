// What roles allow, by the member's rules. The page uses it to explain and to guide; the member decides.

import { fromWire, prefixEnd, show, type Bytes } from "../api/bytes.ts";

/** The name of the user and of the role that may do everything. */
export const ROOT = "root";

export type Action = "read" | "write";

/** A permission of a role. An empty `end` means one key, and "\0" all keys from `key` on. */
export interface Grant {
  key: Bytes;
  end: Bytes;
  read: boolean;
  write: boolean;
}

export interface Permission {
  permType?: "READ" | "WRITE" | "READWRITE";
  key?: string;
  range_end?: string;
}

export const EVERYTHING: Grant = { key: "\0", end: "\0", read: true, write: true };
/** Sorts after all bytes. */
const BEYOND = "\u0100";

export function toGrant({ permType = "READ", key, range_end }: Permission): Grant {
  return {
    key: fromWire(key),
    end: fromWire(range_end),
    read: permType !== "WRITE",
    write: permType !== "READ",
  };
}

/** The grants that together allow an action on a whole range; none if it has a gap. */
export function covering<G extends Grant>(grants: G[], action: Action, key: Bytes, end: Bytes = ""): G[] {
  const used: G[] = [];
  for (let from = key || "\0"; from < limit(key, end);) {
    const next = grants.find(
      (grant) => grant[action] && grant.key <= from && from < limit(grant.key, grant.end),
    );
    if (!next) return [];
    used.push(next);
    from = limit(next.key, next.end);
  }
  return used;
}

/** The prefix that a grant stands for, or null if it is one key or another range. */
export function prefixOf({ key, end }: Grant): Bytes | null {
  if (key <= "\0" && end === "\0") return "";
  return end === prefixEnd(key) ? key : null;
}

export function describeKeys(grant: Grant): string {
  const prefix = prefixOf(grant);
  if (prefix !== null) return prefix ? `keys under ${show(prefix)}` : "all keys";
  if (!grant.end) return `the key ${show(grant.key)}`;
  return `keys from ${show(grant.key)} ${grant.end === "\0" ? "on" : `to before ${show(grant.end)}`}`;
}

export const describeActions = ({ read, write }: Grant) =>
  read && write ? "read and write" : read ? "read" : "write";

function limit(key: Bytes, end: Bytes): string {
  return end === "\0" ? BEYOND : end || `${key}\0`;
}
