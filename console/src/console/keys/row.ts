// How keys become rows, both in the tree and in its sketch.

import { parse, show, type Bytes } from "../api/bytes.ts";
import { size } from "../ui/format.ts";
import type { Branch, Child } from "./branch.ts";

/** The separator that the parameters of an address ask for. */
export const separatorOf = (params: Pick<URLSearchParams, "get">): Bytes =>
  params.get("flat") ? "" : parse(params.get("sep") || "/");

export const nameOf = ({ prefix }: Branch, { key }: Child) => show(key.slice(prefix.length) || key);
export const bytesOf = ({ bytes }: Child) => (bytes ? size(bytes) : "…");
export const indentOf = ({ depth }: Branch) => `min(${depth * 0.875}rem, 35%)`;
