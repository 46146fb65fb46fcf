// Measures loading and frame times of the page: `npm run figures`. An idle machine gives the best
// numbers.

import { test } from "vitest";
import { askForRun, openPage, startLab } from "./lab.ts";

test("figures", { timeout: 300_000 }, async () => {
  const lab = await startLab();
  const { page } = await openPage(
    lab,
    "#n=7&seed=7&end=70000&do=100.write.1.x.1~20000.crash.1~30000.restart.1",
  );
  await page.locator("[data-member]").first().waitFor({ timeout: 60_000 });
  const { bytes, paint } = await page.evaluate(() => ({
    bytes: performance
      .getEntriesByType("resource")
      .filter(({ name }) => !name.includes("/api/"))
      .reduce((sum, entry) => sum + (entry as PerformanceResourceTiming).encodedBodySize, 0),
    paint: performance.getEntriesByName("first-contentful-paint")[0]!.startTime,
  }));
  console.log(`page: ${(bytes / 1024).toFixed(0)} KiB as sent, first paint after ${paint.toFixed(0)} ms`);

  const jumps = await page.evaluate(async () => {
    const range = document.querySelector<HTMLInputElement>("input[type=range]")!;
    const times: number[] = [];
    for (let jump = 0; jump < 100; jump++) {
      const began = performance.now();
      range.value = String(((jump * 37) % 100) * 0.01 * Number(range.max));
      range.dispatchEvent(new Event("input", { bubbles: true }));
      // The change has been painted when the next frame begins.
      await new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
      times.push(performance.now() - began);
    }
    return times.sort((a, b) => a - b);
  });
  console.log(
    `to any moment of 70 s: median ${jumps[50]!.toFixed(0)} ms, longest ${jumps[99]!.toFixed(0)} ms`,
  );

  await page.locator('input[type="range"]').fill("100000");
  await page.click("[data-play]");
  const frames = await page.evaluate(async () => {
    let count = 0;
    const began = performance.now();
    while (performance.now() - began < 5000) {
      await new Promise(requestAnimationFrame);
      count++;
    }
    return count / 5;
  });
  console.log(`playing with 7 members: ${frames.toFixed(0)} frames a second`);
  const answer = await askForRun(lab.url, {
    members: 7,
    seed: 7,
    start: "healthy",
    end_ms: 70_000,
    actions: [],
  });
  const { events } = (await answer.json()) as { events: unknown[] };
  console.log(`events of that run: ${events.length}`);
  await lab.end();
});
