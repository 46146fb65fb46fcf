// Tests a visit to the lab in Firefox.

import { expect, onTestFinished, test } from "vitest";
import { faultsOf, launchFirefox, TENET } from "./browser.ts";
import { button, hidden, member, now, startServer } from "./lab.ts";

test("a lesson is played, a line splits the network, and a reload keeps the moment", async () => {
  const server = startServer(TENET);
  onTestFinished(() => void server.process.kill());
  const url = await server.url;
  const context = await launchFirefox();
  onTestFinished(() => context.close());
  context.setDefaultTimeout(120_000);
  const page = await context.newPage();
  const faults = faultsOf(page, url);
  await page.goto(`${url}#n=3&seed=2&lesson=a-write`);
  await page.selectOption("select[aria-label=Speed]", "4");
  await page.click("[data-offer]");
  await page.locator("[data-next]").waitFor();
  expect(await hidden(page, ".stage, .logs tr, [data-caption]")).toEqual([]);

  await page.click('[data-tool="split"]');
  const { x, y, height } = (await page.locator(member(1)).boundingBox())!;
  await page.mouse.move(x - 100, y + height + 20);
  await page.mouse.down();
  await page.mouse.move(x + 100, y + height + 20, { steps: 3 });
  await page.mouse.up();
  await page.locator(".link .cut").nth(1).waitFor({ state: "attached" });

  await page.click(button(2));
  await page.getByRole("button", { name: "Crash" }).press("Enter");
  await page.locator("button:focus", { hasText: "Start" }).waitFor();
  await page.click("[data-play]");
  const paused = await now(page);
  await page.reload();
  await page.locator(`${member(2)}.down`).waitFor();
  expect(await now(page)).toBe(paused);
  expect(faults).toEqual([]);
});
