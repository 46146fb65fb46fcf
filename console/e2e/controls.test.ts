// Tests that Undo, partitions and keys do what was meant, and that the focus is never lost.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { button, follow, holdRuns, member, QUIET, useLab } from "./lab.ts";

const open = useLab();
const cuts = (page: Page) =>
  page.locator(".link:has(.cut)").evaluateAll((links) => links.map((link) => link.dataset.link));

test("Undo stays in the scenario of a link", async () => {
  const page = await open(QUIET);
  await page.keyboard.press("w");
  await page.locator(".op").waitFor();
  await page.keyboard.press("p");
  await follow(page, "#n=5&at=100");
  expect(await page.locator("[data-undo]").isDisabled()).toBe(true);
  expect(await page.locator(".splitter").count()).toBe(0);
});

test("Undo stays in a lesson that was chosen while an action was under way", async () => {
  const page = await open(QUIET);
  const release = await holdRuns(page);
  await page.keyboard.press("w");
  await page.click("[data-lessons]");
  await page.click('[data-lesson-link="two-against-two"]');
  release();
  await page.locator(member(4)).waitFor();
  expect(await page.locator("[data-undo]").isDisabled()).toBe(true);
});

test("Undo takes back an action that needed a second attempt", async () => {
  const page = await open(QUIET);
  await page.route("**/api/run", (route) => route.fulfill({ body: "" }), { times: 1 });
  await page.keyboard.press("w");
  await page.getByText("Try again").click();
  await page.locator(".op").waitFor();
  expect(await page.locator("[data-undo]").isDisabled()).toBe(false);
  await page.keyboard.press("u");
  await page.locator(".op").waitFor({ state: "detached" });
});

test("in Partition mode a click chooses a member, and only Split or a line cuts links", async () => {
  const page = await open(QUIET);
  await page.click('[data-tool="split"]');
  const { x, y } = (await page.locator(".stage").boundingBox())!;
  await page.mouse.click(x + 20, y + 20);
  expect(await page.locator(".splitter").count()).toBe(1);
  // A line that is taken back before the button is released.
  await page.mouse.move(x + 20, y + 200);
  await page.mouse.down();
  await page.mouse.move(x + 400, y + 200);
  await page.mouse.move(x + 25, y + 200);
  await page.mouse.up();
  const split = page.getByRole("button", { name: "Split", exact: true });
  expect(await split.isDisabled()).toBe(true);

  await page.click(button(3));
  await split.click();
  await expect.poll(() => cuts(page)).toEqual(["1-3", "2-3"]);
});

test("Space on a checkbox checks it, and elsewhere plays", async () => {
  const page = await open(QUIET);
  await page.getByLabel("heartbeats").press("Space");
  expect(await page.getByLabel("heartbeats").isChecked()).toBe(true);
  expect(await page.locator("[data-play]").getAttribute("aria-label")).toBe("Play");
  await page.getByLabel("Moment").press("Space");
  expect(await page.locator("[data-play]").getAttribute("aria-label")).toBe("Pause");
});

/** Presses a button with the keyboard, and waits until the focus is on something that is named so. */
async function moveFocus(page: Page, from: string, to: RegExp) {
  await page.getByRole("button", { name: from, exact: true }).first().press("Enter");
  const focused = page.locator("body :focus:not(:disabled)");
  await expect.poll(async () => (await focused.allInnerTexts()).join().trim()).toMatch(to);
}

test("the focus goes to the button that replaces or has opened the pressed one", async () => {
  const page = await open(QUIET);
  await page.click(button(2));
  await moveFocus(page, "Crash", /^Start$/);
  await moveFocus(page, "Start", /^Stop$/);
  await moveFocus(page, "Pause", /^Go on$/);
  await moveFocus(page, "Partition", /^1$/);
  await moveFocus(page, "Cancel", /^Partition$/);
  await moveFocus(page, "Partition", /^1$/);
  await page.keyboard.press("Enter");
  await moveFocus(page, "Split", /^Partition$/);
});

test("the focus stays nearby when the pressed button is disabled or gone", async () => {
  const page = await open("#n=3&at=100&lesson=who-can-write&do=1.partition.1.23");
  await moveFocus(page, "Hint", /^Again$/);
  await moveFocus(page, "Heal", /^Write x=3[^]*Add a member$/);
  await moveFocus(page, "Undo", /^Lessons[^]*Help$/);
  await moveFocus(page, "Close the lesson", /^Events/);
});
