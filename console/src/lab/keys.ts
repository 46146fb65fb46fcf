// Handles the keyboard shortcuts, which work except while somebody types.

import type { Lab } from "./lab.svelte.ts";

export const KEYS: readonly [keys: string, what: string][] = [
  ["Space", "play or pause"],
  ["← →", "one event back or on"],
  ["Shift ← →", "one tick (100 ms) back or on"],
  ["Home End", "to the beginning or the end"],
  ["− +", "slower, faster"],
  ["1 … 7", "select a member"],
  ["W", "write through it, or through the leader"],
  ["P", "draw a partition"],
  ["H", "heal all links"],
  ["U", "undo"],
  ["/", "search events"],
  ["L", "lessons"],
  ["?", "this help"],
  ["Esc", "select nothing"],
];

export interface Doors {
  help: () => void;
  lessons: () => void;
  search: () => void;
}

/** Runs the command of a key. Returns whether the key has one. */
export function pressed(event: KeyboardEvent, lab: Lab, doors: Doors): boolean {
  if (event.ctrlKey || event.metaKey || event.altKey || typing(event.target)) return false;
  const onControl =
    event.target instanceof Element && event.target.closest("button, [type=checkbox]") !== null;
  const key = event.key.length === 1 ? event.key.toLowerCase() : event.key;
  if (!lab.letters && key.length === 1 && key !== " ") return false;
  const move = (direction: 1 | -1) => (event.shiftKey ? lab.tick(direction) : lab.step(direction));
  const press = (tool: string) => document.querySelector<HTMLElement>(`[data-tool=${tool}]`)?.click();
  const deeds: Record<string, () => void> = {
    ArrowLeft: () => move(-1),
    ArrowRight: () => move(1),
    Home: () => lab.seek(0),
    End: () => lab.seek(lab.end_us),
    "-": () => (lab.speed = Math.max(0.25, lab.speed / 2)),
    "+": () => (lab.speed = Math.min(4, lab.speed * 2)),
    w: () => press("write"),
    p: () => press("split"),
    h: () => press("heal"),
    u: () => void lab.undo(),
    "/": doors.search,
    l: doors.lessons,
    "?": doors.help,
    Escape: () => {
      lab.selected = null;
      lab.apart = null;
    },
  };
  if (key === " " && !onControl) lab.playing = !lab.playing;
  else if (/^[1-7]$/.test(key) && lab.state?.nodes[Number(key)]) lab.choose(Number(key));
  else if (Object.hasOwn(deeds, key)) deeds[key]!();
  else return false;
  return true;
}

function typing(target: EventTarget | null): boolean {
  if (!(target instanceof HTMLElement)) return false;
  if (target instanceof HTMLInputElement) return !["range", "checkbox"].includes(target.type);
  return target instanceof HTMLTextAreaElement || target instanceof HTMLSelectElement;
}
