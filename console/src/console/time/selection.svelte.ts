// Which steps of a restore are ticked. What could do harm unseen is left out until it is ticked.

import { SvelteMap } from "svelte/reactivity";
import { plural } from "../ui/format.ts";
import type { Step } from "./plan.ts";

/** What a step does to its key. */
export const effectOf = ({ value, seen }: Step) =>
  value === null ? "deleted" : seen === "0" ? "created" : "changed";

/** The groups in the order of the list, each with whether it is ticked at first. */
const GROUPS = {
  newer: { isTicked: false, label: (keys: string) => `Include ${keys} written after what you saw` },
  leased: { isTicked: false, label: (keys: string) => `Include ${keys} with a lease, then or now` },
  created: { isTicked: true, label: (keys: string) => `Bring back ${keys} deleted since` },
  changed: { isTicked: true, label: (keys: string) => `Overwrite ${keys} with the earlier value` },
  deleted: { isTicked: false, label: (keys: string) => `Delete ${keys} created since` },
};
type Group = keyof typeof GROUPS;

export class Selection {
  /** The revision at which the user saw the live keys. */
  readonly #seen: bigint;
  /** A tick holds only for the revision of the key at which it was made. */
  readonly #choices = new SvelteMap<string, { seen: string; isTicked: boolean }>();

  constructor(seen: string) {
    this.#seen = BigInt(seen);
  }

  groupOf(step: Step): Group {
    if (BigInt(step.seen) > this.#seen) return "newer";
    return step.hadLease || step.hasLease ? "leased" : effectOf(step);
  }

  groups(all: Step[]) {
    return Object.entries(GROUPS).flatMap(([name, { label }]) => {
      const steps = all.filter((step) => this.groupOf(step) === name);
      return steps.length ? [{ name, steps, label: label(plural(steps.length, "key")) }] : [];
    });
  }

  has(step: Step): boolean {
    const choice = this.#choices.get(step.key);
    const holds = choice && (choice.seen === step.seen || !choice.isTicked);
    return holds ? choice.isTicked : GROUPS[this.groupOf(step)].isTicked;
  }

  set(steps: Step[], isTicked: boolean) {
    for (const { key, seen } of steps) this.#choices.set(key, { seen, isTicked });
  }
}
