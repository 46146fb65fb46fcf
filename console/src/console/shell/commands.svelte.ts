// The commands of all mounted components, for the palette, the keyboard and its help.

import { onMount } from "svelte";
import { SvelteSet } from "svelte/reactivity";
import { CHORD_MS } from "../limits.ts";

export interface Command {
  title: string;
  /** A key as `KeyboardEvent.key` names it, or two with a space between them. */
  key?: string;
  run: () => unknown;
}

const sources = new SvelteSet<() => Command[]>();
let first = { key: "", at: 0 };

/** Offers commands while the calling component is mounted. */
export function useCommands(source: () => Command[]) {
  onMount(() => {
    sources.add(source);
    return () => sources.delete(source);
  });
}

/** All commands, those of the component that was mounted last first. */
export function commands(): Command[] {
  return [...sources].reverse().flatMap((source) => source());
}

/** Runs the command of a key, unless the key is meant for a field or a dialog. */
export function dispatch(event: KeyboardEvent) {
  if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event)) return;
  const key = first.key && event.timeStamp - first.at < CHORD_MS ? `${first.key} ${event.key}` : event.key;
  const all = commands();
  const begins = all.some((command) => command.key?.startsWith(`${key} `));
  first = { key: begins ? key : "", at: event.timeStamp };
  const command = all.find((command) => command.key === key);
  if (!command) return;
  event.preventDefault();
  event.stopPropagation();
  command.run();
}

function isTyping(event: KeyboardEvent): boolean {
  const target = event.composedPath()[0] as Element;
  const fields = "input:not([type=checkbox]), textarea, select, [contenteditable=true]:not([aria-readonly])";
  return target.matches(fields) || document.querySelector("dialog[open]") !== null;
}
