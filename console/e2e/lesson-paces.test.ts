// Tests that every lesson ends for a reader who takes each offer once, however soon or late. It needs the
// server but no browser, and its times are virtual: a failure repeats.

import { afterAll, beforeAll, expect, test } from "vitest";
import { lessons, markAt, marks, type Lesson } from "../src/lab/lessons/index.ts";
import { FIRST, toLink } from "../src/lab/link.ts";
import { Run } from "../src/lab/run.ts";
import type { Input, Trace } from "../src/lab/trace.ts";
import { TENET } from "./browser.ts";
import { askForRun, startServer } from "./lab.ts";

/** The time after the last action in which a step must be done, or offer something new. */
const STEP_MS_MAX = 6000;
/** Readers per lesson. */
const READERS = 50;
/** Longest hesitations: within a message's flight, within a heartbeat, and beyond an election. */
const HESITATIONS_MS = [10, 40, 150, 600, 3000];
/** Time stops at a fleeting step, but only after the frame in which it began. */
const FRAME_MS_MAX = 100;

let server: ReturnType<typeof startServer>;
let url: string;
beforeAll(async () => void (url = await (server = startServer(TENET)).url));
afterAll(() => void server.process.kill());

/** Like the page, this keeps the states of the run `before` up to the last action. */
async function play(input: Input, before?: Run): Promise<Run> {
  const answer = await askForRun(url, input);
  return new Run((await answer.json()) as Trace, before, (input.actions.at(-1)?.at_ms ?? 0) * 1000);
}

/** Numbers from 0 up to 1 that follow from the seed. */
function numbers(seed: number): () => number {
  let state = seed + 1;
  const next = () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
  next();
  next();
  return next;
}

/** Follows the offers of a lesson. Returns the link to the run if the lesson does not end. */
async function stuckAt(lesson: Lesson, reader: number): Promise<string | null> {
  const random = numbers(reader);
  const hesitation_ms = HESITATIONS_MS[reader % HESITATIONS_MS.length]!;
  let input: Input = { ...FIRST, ...lesson.input, end_ms: hesitation_ms + STEP_MS_MAX };
  let run = await play(input);
  let found = marks(run, lesson);
  let [taken, shown, click_ms] = ["", "", 0];
  for (let now_ms = 0; now_ms < input.end_ms; now_ms++) {
    const count = run.countAt(now_ms * 1000);
    const { done } = markAt(found, count);
    const step = lesson.steps[done];
    if (!step) return null;
    const offer = step.offer?.(run.states[count]!);
    const name = `${done} ${offer?.label}`;
    if (name !== shown) {
      shown = name;
      click_ms = now_ms + random() * (step.fleeting ? Math.min(hesitation_ms, FRAME_MS_MAX) : hesitation_ms);
    }
    if (!offer || name === taken || now_ms < click_ms) continue;
    taken = name;
    const actions = offer.deeds.map((deed) => ({ at_ms: now_ms + 1, ...deed }));
    const end_ms = now_ms + hesitation_ms + STEP_MS_MAX;
    input = { ...input, actions: [...input.actions, ...actions], end_ms };
    run = await play(input, run);
    found = marks(run, lesson);
  }
  return toLink({ input, at_us: 0, lesson: lesson.id });
}

test.each(lessons.map((lesson) => ({ lesson, title: lesson.title })))("$title", async ({ lesson }) => {
  const stuck: string[] = [];
  for (let reader = 0; reader < READERS; reader++) {
    const link = await stuckAt(lesson, reader);
    if (link) stuck.push(link);
  }
  expect(stuck).toEqual([]);
});
