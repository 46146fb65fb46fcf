// Tests that every lesson can be finished with the tools that the page offers.

import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "vitest";
import { lessons } from "../src/lab/lessons/index.ts";
import { fromLink } from "../src/lab/link.ts";
import { askForRun, holdRuns, numberOf, openPage, startLab, type Lab } from "./lab.ts";

/**
 * The time on the lab's clock after which a lesson is stuck; the longest takes 5 s. Real time would not
 * do: the lab advances by frames, and a busy machine draws few.
 */
const LESSON_US_MAX = 30_000_000;
/** Looks at a clock that stands still, after which the lab is taken to wait for another click. */
const STILL_LOOKS_MAX = 100;

/** With RECORD=1, stores the runs for the lesson tests that need no browser. */
async function record(id: string, url: string) {
  const { input, at_us } = fromLink(new URL(url).hash)!;
  const answer = await askForRun(lab.url, { ...input, end_ms: Math.ceil(at_us / 1000) });
  writeFileSync(`src/lab/lessons/runs/${id}.json.gz`, gzipSync(await answer.text(), { level: 9 }));
}

let lab: Lab;
beforeAll(async () => void (lab = await startLab()));
afterAll(() => lab.end());

test.each(lessons.map(({ id, title }) => ({ id, title })))("$title", async ({ id }) => {
  const { page, faults } = await openPage(lab);
  await page.click("[data-lessons]");
  await page.click(`[data-lesson-link="${id}"]`);
  const guide = page.locator(`[data-lesson="${id}"]`);
  await guide.waitFor();
  await page.selectOption("select[aria-label=Speed]", "4");
  const steps = lessons.find((lesson) => lesson.id === id)!.steps.length;
  const offer = guide.locator("[data-offer]");
  let taken = "";
  let still = { at_us: 0, looks: 0 };
  while ((await numberOf(page, "[data-lesson]", "data-done")) < steps) {
    const now = `${await guide.getAttribute("data-done")} ${(await offer.count()) ? await offer.textContent({ timeout: 500 }).catch(() => "") : ""}`;
    // Each offer is used once. Then time must pass until the step is done.
    if (now !== taken && (await offer.count())) {
      taken = now;
      await offer.click({ timeout: 2000 }).catch(() => (taken = ""));
    }
    await page.waitForTimeout(50);
    const at_us = await numberOf(page, "[data-now]", "data-now");
    still = { at_us, looks: at_us === still.at_us ? still.looks + 1 : 1 };
    // A step that pauses the lab can be entered again between two looks, with the same offer.
    if (still.looks % STILL_LOOKS_MAX === 0) taken = "";
    if (at_us > LESSON_US_MAX) {
      throw new Error(
        `stuck after ${now}: ${await page.locator("[data-caption]").textContent()}; ${page.url()}`,
      );
    }
  }
  expect(await guide.getByRole("status").textContent()).toContain(
    lessons.find((lesson) => lesson.id === id)!.after,
  );
  // Copying the link updates the address to the current moment.
  await page.click("[data-share]");
  if (process.env.RECORD) await record(id, page.url());
  expect(faults).toEqual([]);
  await page.click("[data-lessons]");
  expect(await page.locator(`[data-lesson-link="${id}"]`).textContent()).toContain("Done");
  await page.context().close();
});

test("a lesson that is chosen waits for its own cluster", async () => {
  const { page, faults } = await openPage(lab);
  await page.locator("[data-offer]").waitFor();
  const release = await holdRuns(page);
  const { id } = lessons.find(({ input }) => input.members === 4)!;
  await page.click("[data-lessons]");
  await page.click(`[data-lesson-link="${id}"]`);
  await page.locator(`[data-lesson="${id}"]`).waitFor();
  expect(await page.locator("[data-offer]").count()).toBe(0);

  release();
  await page.click("[data-offer]");
  await page.locator('[data-done="1"]').waitFor();
  expect(faults).toEqual([]);
  await page.context().close();
});
