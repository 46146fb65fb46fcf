// Tests that lessons tick only what was done, find their way after a detour, and keep their progress.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { lessons } from "../src/lab/lessons/index.ts";
import { FIRST, toLink } from "../src/lab/link.ts";
import { follow, numberOf, QUIET, useLab } from "./lab.ts";

const open = useLab();
const done = (page: Page) => numberOf(page, "[data-lesson]", "data-done");

/** The link to a lesson with these actions, at `at_ms`. */
function linkTo(lesson: string, actions: string, at_ms: number): string {
  const input = { ...FIRST, ...lessons.find(({ id }) => id === lesson)!.input, end_ms: at_ms + 6000 };
  return `${toLink({ input, at_us: at_ms * 1000, lesson })}&do=${actions}`;
}

const CUT = "1.partition.1.23";
const STALE = `${CUT}~3000.write.2.x.fresh`;

/** The lesson, what a reader has done instead of its task, the actions, the steps done, and the next offer. */
const DETOURS = [
  ["losing-a-follower", "the leader crashes", "1.crash.1", 0, "Start node 1"],
  ["losing-a-follower", "the leader is stopped", "1.stop.1", 0, "Start node 1"],
  ["losing-a-follower", "the follower is back before the write", "1.stop.2~200.restart.2", 0, "Stop node 3"],
  ["catching-up", "the leader crashes", "1.crash.1", 0, "Start node 1"],
  ["catching-up", "two entries are no writes", "1.stop.3~100.learner.4~500.remove.4", 1, "Write a=1"],
  ["losing-the-leader", "both followers crash", "1.crash.2~1.crash.3", 0, "Start node 2"],
  ["who-can-write", "both followers crash", "1.crash.2~1.crash.3", 0, "Start node 2"],
  ["who-can-write", "the links are healed", `${CUT}~9.write.1.x.old~99.heal`, 0, "Cut node 1"],
  ["first-election", "the leader crashes", "1.campaign.2~500.crash.2", 2, "Start node 2"],
  ["a-write", "the write is lost", `${CUT}~9.write.1.x.3`, 0, "Write color=blue"],
  ["split-brain", "the leader has noticed", CUT, 0, "Cut node"],
  ["split-brain", "another key is written", `${CUT}~9.write.1.k.1~3000.write.2.x.2`, 2, "Write k=kept"],
  ["a-slow-disk", "the entry is no write", "1.disk.1.slow~9.learner.4", 1, "Write x=fast"],
  ["a-stale-read", "another key is written", `${CUT}~3000.write.2.y.3`, 1, "Write x=fresh"],
  ["a-stale-read", "another key is read", `${STALE}~3500.peek.1.y`, 2, "as it is"],
  ["a-stale-read", "no read is linearizable", `${STALE}~3500.peek.1.x~3600.peek.1.x`, 3, "Read x through"],
] as const;

test("after a detour only what was done is ticked, and the lesson offers what is missing", async () => {
  const page = await open(QUIET);
  for (const [place, [lesson, detour, actions, steps, offer]] of DETOURS.entries()) {
    await follow(page, linkTo(lesson, actions, 4500 + place));
    const shown = [await done(page), ...(await page.locator("[data-offer]").allTextContents())];
    expect.soft(shown, `${lesson}: ${detour}`).toEqual([steps, expect.stringContaining(offer)]);
  }
});

test.each(["12.34", "13.24", "14.23"])("two against two goes on after the split %s", async (groups) => {
  const page = await open(linkTo("two-against-two", `1.partition.${groups}`, 100));
  await page.click("[data-offer]");
  await page.locator(".op").nth(1).waitFor();
  expect(await done(page)).toBe(2);
});

/** Finishes a lesson whose last step needs only time. */
async function finish(page: Page) {
  await page.keyboard.press("End");
  await page.locator("[data-next]").waitFor();
}
async function finished(page: Page): Promise<string[]> {
  await page.click("[data-lessons]");
  const links = await page.locator("[data-lesson-link]", { hasText: "Done" }).all();
  const ids = await Promise.all(links.map(async (link) => (await link.getAttribute("data-lesson-link"))!));
  await page.keyboard.press("Escape");
  return ids;
}

test("two tabs add to each other's progress", async () => {
  const first = await open(linkTo("a-write", "1.write.1.x.3", 1));
  const second = await first.context().newPage();
  await second.goto(new URL(linkTo("a-slow-disk", "1.disk.1.slow~9.write.1.x.3", 9), first.url()).href);
  await second.locator("[data-now]").waitFor();
  await finish(first);
  await expect.poll(() => finished(second)).toEqual(["a-write"]);
  await finish(second);
  await second.reload();
  expect(await finished(second)).toEqual(["a-write", "a-slow-disk"]);
});

test("a link to the end of a lesson does not finish it for the receiver", async () => {
  const page = await open(linkTo("a-write", "1.write.1.x.3", 1000));
  await page.locator("[data-next]").waitFor();
  expect(await finished(page)).toEqual([]);
});
