// Creates the pictures of docs/start/lab.md: `npm run pictures`. Needs ffmpeg.
//
// The page's clock is advanced frame by frame, so that the speed of the machine does not matter.

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "vitest";
import { numberOf, openPage, startLab } from "./lab.ts";

const FRAMES_PER_SECOND = 8;
const out = "../docs/images";

test("pictures", { timeout: 600_000 }, async () => {
  const lab = await startLab();
  const frames = mkdtempSync(join(tmpdir(), "tenet-lab-"));
  mkdirSync(out, { recursive: true });
  const { page } = await openPage(lab, "", { viewport: { width: 1080, height: 720 } });
  await page.clock.install({ time: 0 });
  await page.reload();
  await page.locator("[data-member]").first().waitFor();
  // The list of events would scroll, and a picture with less motion is smaller.
  await page.click("#tab-rules");
  await page.clock.pauseAt(60_000);
  let count = 0;
  const record = async (seconds: number) => {
    for (let frame = 0; frame < seconds * FRAMES_PER_SECOND; frame++) {
      await page.clock.runFor(1000 / FRAMES_PER_SECOND);
      await page.screenshot({ path: join(frames, `${String(count++).padStart(4, "0")}.png`) });
    }
  };
  /** Uses the lesson's offer, and records until the given number of steps is done. */
  const lesson = async (done: number) => {
    await page.click("[data-offer]");
    while ((await numberOf(page, "[data-lesson]", "data-done")) < done) await record(0.25);
  };
  await record(1);
  await lesson(1);
  await record(1);
  await page.selectOption("select[aria-label=Speed]", "2");
  await lesson(3);
  await record(0.5);
  await lesson(4);
  await record(2.5);
  const source = [
    "-v",
    "error",
    "-y",
    "-framerate",
    String(FRAMES_PER_SECOND),
    "-i",
    join(frames, "%04d.png"),
  ];
  const packed = [
    "-vf",
    "scale=840:-1:flags=lanczos",
    "-c:v",
    "libwebp_anim",
    "-q:v",
    "45",
    "-compression_level",
    "6",
    "-loop",
    "0",
  ];
  execFileSync("ffmpeg", [...source, ...packed, `${out}/lab.webp`]);

  const dark = await openPage(lab, "#n=5&seed=4&at=118&end=6000&do=60.write.3.x.7", {
    viewport: { width: 1280, height: 800 },
    colorScheme: "dark",
  });
  await dark.page.locator("[data-member]").first().waitFor();
  await dark.page.screenshot({ path: join(frames, "dark.png") });
  execFileSync("ffmpeg", [
    "-v",
    "error",
    "-y",
    "-i",
    join(frames, "dark.png"),
    "-q:v",
    "80",
    `${out}/lab-dark.webp`,
  ]);
  rmSync(frames, { recursive: true });
  await lab.end();
});
