// The lines of etcdctl for what is seen.
//
// Invariant: a line names exactly the bytes that it was made for. Where no line can, there is none.

import { shellWord, type Bytes } from "../api/bytes.ts";
import { ARGUMENT_BYTES_MAX } from "../limits.ts";
import { etcdctl } from "../shell/session.svelte.ts";

/** A command with a key and further arguments, none of which must be taken for a flag. */
export function commandFor(verb: string, key: Bytes, ...rest: Bytes[]): string | undefined {
  // An argument ends at its first zero byte.
  if (key.includes("\0") || key.length > ARGUMENT_BYTES_MAX) return undefined;
  return etcdctl([verb, ...(key.startsWith("-") ? ["--"] : []), ...[key, ...rest].map(shellWord)].join(" "));
}

export const getCommand = (key: Bytes, revision: string, ...flags: string[]) =>
  commandFor(["get", ...flags, ...(revision ? [`--rev=${shellWord(revision)}`] : [])].join(" "), key);

/** What follows `--` is a program that `watch` and `lock` run, so they cannot name a key that needs it. */
export const waitingCommand = (verb: string, key: Bytes) =>
  key.startsWith("-") ? undefined : commandFor(verb, key);

/** A line that puts a first key under a prefix. */
export const examplePut = (prefix: Bytes) => commandFor("put", `${prefix || "/"}greeting`, "hello");
