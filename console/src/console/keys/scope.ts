// The keys that a page shows: those under the prefix in its address that the user may read.

import { prefixOf, type Grant } from "../access/rights.ts";
import { parse, type Bytes } from "../api/bytes.ts";
import { route } from "../shell/router.svelte.ts";
import { session } from "../shell/session.svelte.ts";
import { only, overlap, under, type Span } from "./span.ts";

export const currentPrefix = (): Bytes => parse(route.get("prefix")) || session.home;
export const readGrants = () => session.grants.filter(({ read }) => read);

/** A prefix of all keys of a grant. */
export function placeOf(grant: Grant): Bytes {
  let common = grant.key;
  while (grant.end && !grant.end.startsWith(common)) common = common.slice(0, -1);
  return prefixOf(grant) ?? common;
}

/** All keys under a prefix, or else those of one grant. Without any, the member will say no. */
export function readable(prefix: Bytes): Span {
  const all = under(prefix);
  if (session.may("read", all.key, all.end)) return all;
  const grants = [...readGrants().filter((grant) => placeOf(grant) === prefix), ...readGrants()];
  return grants.map((grant) => overlap(all, grant.end ? grant : only(grant.key))).find(Boolean) ?? all;
}
