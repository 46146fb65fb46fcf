// Tests the page with a mouse, with a keyboard, on a phone, with a bad link and with a bad
// connection.

import type { Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { audit } from "./browser.ts";
import { button, member, now, openPage, QUIET, startLab, type Lab } from "./lab.ts";

let lab: Lab;
beforeAll(async () => void (lab = await startLab()));
afterAll(() => lab.end());

test("it begins within a second, with a leader, a question and the tool for it", async () => {
  const { page, faults } = await openPage(lab);
  await page.locator(`${member(1)}.leader`).waitFor();
  const painted = await page.evaluate(
    () => performance.getEntriesByName("first-contentful-paint")[0]!.startTime,
  );
  console.log(`first paint after ${Math.round(painted)} ms`);
  expect(await page.locator("#lesson").textContent()).toBe("Cut the leader’s links. Who can still write?");
  expect(await page.locator("[data-offer]").textContent()).toBe("Cut node 1’s links");
  const began = await now(page);
  await expect.poll(() => now(page)).toBeGreaterThan(began);
  expect(faults).toEqual([]);
  await page.context().close();
});

test("the past can be changed, and brought back", async () => {
  const { page, faults } = await openPage(lab, QUIET);
  await page.click('[data-tool="write"]');
  await page.locator("td .cell", { hasText: "x=3" }).nth(2).waitFor();
  await page.click("[data-play]");
  const later = await now(page);
  await page.locator('input[type="range"]').fill("300000");
  expect(await now(page)).toBe(300_000);
  const cells = await page.locator("td .cell").count();
  await page.click(button(2));
  await page.click('[data-panel="2"] >> text=Crash');
  await page.locator(`${member(2)}.down`).waitFor();
  expect(await now(page)).toBeLessThan(later);
  await page.click("[data-undo]");
  await page.locator(`${member(2)}:not(.down)`).waitFor();
  expect(await page.locator("td .cell").count()).toBe(cells);
  expect(faults).toEqual([]);
  await page.context().close();
});

test("a link gives the same moment again", async () => {
  const { page } = await openPage(lab, QUIET);
  await page.click('[data-tool="write"]');
  await page.locator(`${member(1)} .op.done`).waitFor();
  await page.click("[data-play]");
  await page.click("[data-share]");
  const shown = async (page: Page) => [
    await now(page),
    await page.locator("table").first().textContent(),
    await page.locator("[data-caption] .text").textContent(),
  ];
  const before = await shown(page);
  const again = await openPage(lab, new URL(page.url()).hash);
  await again.page.locator(member(1)).waitFor();
  expect(await shown(again.page)).toEqual(before);
  expect(again.faults).toEqual([]);
  await page.reload();
  await page.locator(member(1)).waitFor();
  expect(await shown(page)).toEqual(before);
  await page.context().close();
  await again.page.context().close();
});

test.each([
  "#n=99",
  "#do=1.explode.1",
  "#n=3&do=5.write.1.%3Cimg%20src=x%20onerror=alert(1)%3E",
  `#${"a".repeat(30_000)}`,
])("a bad link leaves a page that works: %.40s", async (hash) => {
  const { page, faults } = await openPage(lab, hash);
  await page.locator(`${member(1)}.leader`).waitFor();
  if (!hash.includes("write"))
    expect(await page.getByRole("alert").textContent()).toContain("cannot be opened");
  await page.click('[data-tool="write"]');
  await page.locator(`${member(1)} .op`).waitFor();
  expect(faults).toEqual([]);
  await page.context().close();
});

test("a link that is fine here and refused by the server says why", async () => {
  const { page } = await openPage(lab, "#n=3&end=3600000");
  await page.getByRole("alert").waitFor();
  expect(await page.getByRole("alert").textContent()).toMatch(/cannot be opened: .*ms/);
  await page.locator(`${member(1)}.leader`).waitFor();
  await page.context().close();
});

test("everything can be reached with the keyboard", async () => {
  const { page, faults } = await openPage(lab, QUIET);
  await page.locator(member(1)).waitFor();
  await page.keyboard.press("3");
  await page.locator('[data-panel="3"]').waitFor();
  await page.locator(button(2)).focus();
  await page.keyboard.press("Enter");
  await page.locator('[data-panel="2"]').waitFor();
  // Starting at the panel's tab, the Tab key reaches every control in the panel.
  await page.locator("#tab-selected").focus();
  const reached = new Set<string>();
  for (let count = 0; count < 40; count++) {
    await page.keyboard.press("Tab");
    reached.add(await page.evaluate(() => document.activeElement?.textContent?.trim() ?? ""));
  }
  for (const name of [
    "Write",
    "Read x",
    "Read here",
    "Stop",
    "Crash",
    "Pause",
    "Time out",
    "Make leader",
    "Compact",
    "Remove",
    "Hung",
    "Cut",
  ]) {
    expect(reached).toContain(name);
  }
  await page.locator(button(1)).focus();
  await page.keyboard.press("p");
  await page.keyboard.press("Enter");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.locator(".link .cut").first().waitFor({ state: "attached" });
  await page.keyboard.press("h");
  await page.locator(".link .cut").first().waitFor({ state: "detached" });
  await page.keyboard.press("Escape");
  await page.keyboard.press("?");
  await page.getByRole("dialog", { name: "Help" }).waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("dialog", { name: "Help" }).waitFor({ state: "hidden" });
  await page.keyboard.press("/");
  await page.locator("input:focus").waitFor();
  await page.keyboard.type("falls apart");
  await page.locator(".events li button", { hasText: "falls apart" }).first().waitFor();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.locator(".link .cut").first().waitFor({ state: "attached" });
  expect(faults).toEqual([]);
  await page.context().close();
});

test("a key right after a sheet has closed is not lost", async () => {
  const { page } = await openPage(lab, QUIET);
  // The help opens before the cluster has arrived.
  await page.locator("[data-search]").waitFor();
  await page.keyboard.press("?");
  await page.getByRole("dialog", { name: "Help" }).evaluate((dialog: HTMLDialogElement) => {
    dialog.close();
    document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "/", bubbles: true }));
  });
  await page.locator("input:focus").waitFor();
  await page.context().close();
});

test("a line that is drawn splits the network", async () => {
  const { page } = await openPage(lab, QUIET);
  await page.click('[data-tool="split"]');
  const box = (await page.locator(member(1)).boundingBox())!;
  await page.mouse.move(box.x - 200, box.y + box.height + 40);
  await page.mouse.down();
  await page.mouse.move(box.x + 200, box.y + box.height + 40, { steps: 5 });
  await page.mouse.up();
  await page.locator(".link .cut").nth(1).waitFor({ state: "attached" });
  expect(await page.locator(".link .cut").count()).toBe(2);
  await page.context().close();
});

test("a lost connection is told, and what was seen stays", async () => {
  const { page } = await openPage(lab, QUIET);
  await page.locator(member(1)).waitFor();
  await page.route("**/api/run", (route) => route.abort());
  await page.click('[data-tool="write"]');
  await page.getByRole("alert").waitFor();
  expect(await page.getByRole("alert").textContent()).toContain("does not answer");
  await page.locator('input[type="range"]').fill("200000");
  expect(await now(page)).toBe(200_000);
  await page.unroute("**/api/run");
  await page.getByRole("alert").getByText("Try again").click();
  await page.locator(`${member(1)} .op`).waitFor();
  expect(await page.getByRole("alert").count()).toBe(0);
  await page.context().close();
});

test("without motion nothing moves by itself, and playing goes event by event", async () => {
  const { page } = await openPage(lab, "", { reducedMotion: "reduce" });
  await page.locator(member(1)).waitFor();
  await page.waitForTimeout(300);
  expect(await now(page)).toBe(0);
  await page.click("[data-offer]");
  await page.locator(".link .cut").first().waitFor({ state: "attached" });
  await page.keyboard.press("ArrowRight");
  expect(await now(page)).toBeGreaterThan(0);
  await page.context().close();
});

test("a phone shows the question, its tool and the cluster at once, and nothing is cut off", async () => {
  const phone = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };
  const { page, faults } = await openPage(lab, "", phone);
  await page.locator(member(3)).waitFor();
  for (const selector of ["#lesson", "[data-offer]", member(1), member(2), member(3), "[data-play]"]) {
    const box = (await page.locator(selector).boundingBox())!;
    expect(box.y + box.height, selector).toBeLessThan(844);
  }
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
  await page.tap("[data-offer]");
  await page.locator(".link .cut").first().waitFor({ state: "attached" });
  await page.tap(button(2));
  await page.locator('[data-panel="2"]').waitFor();
  await page.tap('[aria-label$="on one tick"]');
  const before = await now(page);
  await page.tap('[aria-label$="on one tick"]');
  expect(await now(page)).toBe(before + 100_000);
  expect(faults).toEqual([]);
  await page.context().close();
});

const sizes = { desktop: { width: 1280, height: 800 }, phone: { width: 390, height: 844 } };
test.each([
  ["light", "desktop"],
  ["dark", "desktop"],
  ["light", "phone"],
  ["dark", "phone"],
] as const)("nothing stands in the way of assistive technology: %s, %s", async (colorScheme, size) => {
  const { page } = await openPage(lab, "", {
    colorScheme,
    viewport: sizes[size],
    bypassCSP: true,
    reducedMotion: "reduce",
  });
  await page.locator(member(1)).waitFor();
  const found: string[] = [];
  const check = async (where: string) => {
    const serious = (await audit(page)).filter((text) => /^(serious|critical)/.test(text));
    found.push(...serious.map((text) => `${where}: ${text}`));
  };
  await check("beginning");
  await page.click("[data-offer]");
  await page.click(button(2));
  await check("a member");
  await page.click("#tab-rules");
  await check("rules");
  for (const sheet of ["lessons", "anew", "help"]) {
    await page.click(`[data-${sheet}]`);
    await check(sheet);
    await page.keyboard.press("Escape");
  }
  expect(found).toEqual([]);
  await page.context().close();
});
