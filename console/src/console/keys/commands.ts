// The lines of etcdctl for what is seen.

import { shellWord, type Bytes } from "../api/bytes.ts";
import { etcdctl } from "../shell/session.svelte.ts";

/** A command with one key, which must not be taken for a flag. */
export function commandFor(verb: string, key: Bytes, revision = ""): string {
  const words = [verb, revision && `--rev=${revision}`, key.startsWith("-") && "--", shellWord(key)];
  return etcdctl(words.filter(Boolean).join(" "));
}
