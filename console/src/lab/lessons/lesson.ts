// Defines lessons and computes their progress. A step is done according to the state of the cluster
// only, whichever button, key or link led there.

import type { Run } from "../run.ts";
import type { Deed, Input, State } from "../trace.ts";

export interface Lesson {
  id: string;
  title: string;
  /** The introduction, in a few plain sentences. */
  before: string;
  input: Partial<Input>;
  steps: Step[];
  /** The explanation of what happened. */
  after: string;
}

export interface Step {
  task: string;
  hint: string;
  /** A button next to the task that performs it. */
  offer?: (now: State) => Offer | null;
  /** The right moment passes quickly, so time stops until the task was read. */
  fleeting?: true;
  /** What the earlier steps have set up. When that is no longer so, the lesson begins again. */
  needs?: (now: State, since: State) => boolean;
  /** `since` is the state in which the previous step was done, and `before` the one before `now`. */
  done: (now: State, since: State, before: State) => boolean;
}

export interface Offer {
  label: string;
  deeds: Deed[];
}

/** From the event count `place` on, `done` steps are done. */
export interface Mark {
  place: number;
  done: number;
}

/** Each change of the number of finished steps, in order. The first mark is the start of the run. */
export function marks(run: Run, lesson: Lesson): Mark[] {
  const found = [{ place: 0, done: 0 }];
  for (let place = 0; place < run.states.length;) {
    const last = found.at(-1)!;
    const step = lesson.steps[last.done];
    if (!step) break;
    const [now, since] = [run.states[place]!, run.states[last.place]!];
    // The next attempt begins with the next state, so that no state is tried for ever.
    if (step.needs && !step.needs(now, since)) found.push({ place: place++, done: 0 });
    else if (step.done(now, since, run.states[place - 1] ?? now)) found.push({ place, done: last.done + 1 });
    else place++;
  }
  return found;
}

/** The mark that holds after `count` events. */
export function markAt(all: Mark[], count: number): Mark {
  return all.findLast(({ place }) => place <= count)!;
}
