// Stores which lessons are finished, for all tabs. If the browser stores nothing, they are remembered
// for this visit.

import { SvelteSet } from "svelte/reactivity";

const KEY = "tenet-lab-lessons";

export class Progress {
  readonly finished = new SvelteSet(stored());

  /** Adds the lessons that other tabs have finished. */
  refresh() {
    for (const id of stored()) this.finished.add(id);
  }

  finish(id: string) {
    this.refresh();
    this.finished.add(id);
    try {
      localStorage.setItem(KEY, JSON.stringify([...this.finished]));
    } catch {
      // Storage fails in some private windows and when it is full. Nothing depends on it.
    }
  }
}

function stored(): string[] {
  try {
    const ids: unknown = JSON.parse(localStorage.getItem(KEY) ?? "[]");
    return Array.isArray(ids) ? ids.filter((id) => typeof id === "string") : [];
  } catch {
    return [];
  }
}
