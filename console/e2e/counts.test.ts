// Tests that the ring and the logs say what the caption says, in words that are explained.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { QUIET, useLab } from "./lab.ts";

const open = useLab();

/** Steps to the next event whose caption matches. Returns the texts of the rings there. */
async function ringsAt(page: Page, caption: RegExp): Promise<string> {
  for (let events = 0; events < 100; events++) {
    await page.keyboard.press("ArrowRight");
    if (caption.test(await page.locator("[data-caption] .text").innerText()))
      return (await page.locator(".stage :is(.count, .outcome, .ground ~ .about)").allTextContents()).join(
        "; ",
      );
  }
  throw new Error(`no caption matches ${caption}`);
}

test.each([
  [3, 2],
  [5, 3],
])("the ring shows the vote that wins among %i, and then the first entry", async (size, need) => {
  const page = await open(`#n=${size}&seed=2&at=0&fresh=1&do=100.campaign.2`);
  expect(await ringsAt(page, /asks for votes/)).toBe(`${need} of ${size}; enough; would vote for 2`);
  expect(await ringsAt(page, /for their votes/)).toBe(`1 of ${size}; ${need} needed; votes for node 2`);
  expect(await ringsAt(page, /is elected/)).toBe(`${need} of ${size}; elected; votes for node 2`);
  expect(await ringsAt(page, /is committed/)).toBe(`${need} of ${size}; committed; entry ${size + 1}`);
});

test("the ring shows the refusal that loses an election", async () => {
  // Node 3 lacks an entry, and the others have just started, so they know no leader.
  const lacks = "1.crash.3~2.write.1.x.3~300.restart.1~300.restart.2~300.restart.3";
  const page = await open(`#n=3&seed=1&at=400&do=${lacks}~400.campaign.3`);
  expect(await ringsAt(page, /loses the election/)).toBe("1 of 3; lost; would vote for 3");
});

test("entries that are no writes are named for what they do, and explained below the logs", async () => {
  const page = await open(QUIET);
  const row = await page.locator("tbody tr:first-child .cell").allTextContents();
  expect(row.map((text) => text.split(",")[0]!.trim())).toEqual([
    "voter 1",
    "voter 2",
    "voter 3",
    "–",
    "x=1",
    "y=2",
  ]);
  const logs = await page.getByRole("region", { name: "Logs" }).innerText();
  expect(logs).toContain("makes node 1 a voting member");
  expect(logs).toContain("the empty first entry of a new leader");

  await page.click('[data-tool="add"]');
  await page.locator("td .cell", { hasText: "learner 4" }).waitFor();
  expect(await page.locator(".stage").textContent()).not.toContain("learns");
});
