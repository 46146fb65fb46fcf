// Tests that the address and the copied link lead to exactly what the page shows.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { follow, member, now, QUIET, useLab } from "./lab.ts";

const open = useLab();
const hashOf = (page: Page) => page.evaluate(() => location.hash);
const picture = (page: Page) => page.locator(".stage, .logs, [data-caption] .text").allTextContents();

test("a link made at any event opens at that event", async () => {
  const sender = await open("#n=3&seed=2&at=0&end=6000&fresh=1&do=800.campaign.2~1050.write.1.x.1");
  const receiver = await open(QUIET);
  let events = 0;
  for (; (await now(sender)) < 1_100_000; events++) {
    await sender.keyboard.press("ArrowRight");
    await sender.locator("[data-share]").dispatchEvent("click");
    await follow(receiver, await hashOf(sender));
    expect(await picture(receiver)).toEqual(await picture(sender));
    expect(await now(receiver)).toBe(await now(sender));
  }
  expect(events).toBeGreaterThan(20);
});

test("a link with whole milliseconds opens at its moment, in its lesson", async () => {
  const page = await open("#n=3&seed=1&at=1200&end=7001&lesson=who-can-write&do=1001.partition.1.23");
  expect(await now(page)).toBe(1_200_000);
  await page.locator('[data-lesson="who-can-write"][data-done="1"]').waitFor();
});

test("a link with as many actions as the server accepts opens", async () => {
  const actions = Array.from({ length: 1000 }, (_, at_ms) => `${at_ms}.peek.2.a-key-that-is-long`);
  const page = await open(`#n=3&at=5&end=1000&do=${actions.join("~")}`);
  expect(await page.getByRole("alert").allTextContents()).toEqual([]);
  expect(await now(page)).toBe(5000);
});

test("actions are in the address without any wait, so a reload keeps them", async () => {
  const page = await open(QUIET);
  await page.clock.install({ time: 0 });
  await page.reload();
  await page.locator(member(1)).waitFor();
  await page.clock.pauseAt(3_600_000);
  for (const value of [3, 4, 5]) {
    await page.keyboard.press("w");
    await page.locator("td .cell", { hasText: `x=${value}` }).waitFor();
  }
  await page.reload();
  await page.locator(member(1)).waitFor();
  expect(await page.locator("td .cell", { hasText: /x=[345]/ }).count()).toBe(3);
});

test("a link stays in the address while the server does not answer", async () => {
  const page = await open(QUIET);
  await page.clock.install();
  await page.route("**/api/run", (route) => route.fulfill({ body: "" }));
  await page.evaluate(() => (location.hash = "#n=5&at=100"));
  await page.getByRole("alert").waitFor();
  await page.keyboard.press("Shift+ArrowRight");
  await page.clock.runFor(5000);
  expect(await hashOf(page)).toBe("#n=5&at=100");
});

test("“Copied” means that the link is in the clipboard", async () => {
  const page = await open(QUIET, { permissions: ["clipboard-read", "clipboard-write"] });
  await page.clock.install();
  await page.click("[data-share]");
  await page.getByText("Copied").waitFor();
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(page.url());

  const refusing = await open(QUIET);
  await refusing.evaluate(() => {
    navigator.clipboard.writeText = () => Promise.reject(new DOMException("", "NotAllowedError"));
  });
  await refusing.click("[data-share]");
  await refusing.getByText(/Copied|address bar/).waitFor();
  expect(await refusing.locator("[data-share]").textContent()).toContain("Copy link");
  expect(await refusing.getByRole("alert").textContent()).toContain("Copy the link from the address bar");
});
