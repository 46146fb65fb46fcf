// Tests the progress of lessons with recorded runs of the real server (`RECORD=1 npm run e2e
// lessons` records them again).

import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { Run } from "../run.ts";
import type { Trace } from "../trace.ts";
import { lessons, marks } from "./index.ts";

function recorded(id: string): Run {
  const file = `src/lab/lessons/runs/${id}.json.gz`;
  return new Run(JSON.parse(gunzipSync(readFileSync(file)).toString()) as Trace);
}

test.each(lessons.map((lesson) => ({ lesson, title: lesson.title })))("$title", ({ lesson }) => {
  const run = recorded(lesson.id);
  const found = marks(run, lesson);
  expect(found.map(({ done }) => done)).toEqual([0, ...lesson.steps.map((_, place) => place + 1)]);
  // No step is done before the first action, and each step needs a state of its own.
  expect(new Set(found.map(({ place }) => place)).size).toBe(found.length);
});

test("a run without actions finishes no lesson but what time alone can do", () => {
  const idle = recorded("a-write");
  const actions = idle.trace.input.actions[0]!.at_ms * 1000;
  const quiet = new Run({ ...idle.trace, events: idle.trace.events.filter(({ at_us }) => at_us < actions) });
  for (const lesson of lessons) expect(marks(quiet, lesson), lesson.id).toHaveLength(1);
});

test("lessons have names that fit into a link, each its own", () => {
  const ids = lessons.map(({ id }) => id);
  expect(new Set(ids).size).toBe(ids.length);
  for (const id of ids) expect(id).toMatch(/^[a-z-]{1,40}$/);
});
