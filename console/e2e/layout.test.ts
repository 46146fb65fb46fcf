// Tests that nothing is cut off or covered, on a small laptop and on phones.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { follow, hidden, now, QUIET, useLab } from "./lab.ts";

const open = useLab();
const LAPTOP = { viewport: { width: 1366, height: 650 } };
const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true };
const SMALL_PHONE = { viewport: { width: 360, height: 640 }, hasTouch: true };

/** The parts of the picture that leave the stage, or overlap those of another member or the ring. */
function collisions(page: Page): Promise<string[]> {
  return page.locator(".stage").evaluate((stage) => {
    const frame = stage.getBoundingClientRect();
    const parts = [
      ...stage.querySelectorAll(".track, .crown, .role, .more, .op, .ground, .ground ~ .about"),
    ].map((part) => {
      const owner = part.closest("[data-member]")?.getAttribute("data-member") ?? "ring";
      const { left, right, top, bottom, width } = part.getBoundingClientRect();
      // Each part is a box with a rim: a circle is all rim, and a line of text has space above and below.
      const rim = part.tagName === "circle" ? width / 2 : 0;
      const inset = part.tagName === "text" ? 3 : rim;
      const box = { left: left + rim, right: right - rim, top: top + inset, bottom: bottom - inset };
      const isOut = left < frame.left || right > frame.right || top < frame.top || bottom > frame.bottom;
      return { owner, name: `${part.classList[0]} of ${owner}`, rim, isOut, ...box };
    });
    const found = parts.filter(({ isOut }) => isOut).map(({ name }) => `${name} is cut off`);
    for (const a of parts) {
      for (const b of parts.filter(({ owner }) => owner > a.owner)) {
        const dx = Math.max(0, a.left - b.right, b.left - a.right);
        const dy = Math.max(0, a.top - b.bottom, b.top - a.bottom);
        if (Math.hypot(dx, dy) <= a.rim + b.rim) found.push(`${a.name} overlaps ${b.name}`);
      }
    }
    return found;
  });
}

test("a small laptop shows the logs of all members without scrolling", async () => {
  const page = await open(QUIET, LAPTOP);
  for (const size of [3, 4, 5, 6, 7]) {
    await follow(page, `#n=${size}&at=${size}&lesson=two-against-two`);
    expect(
      await hidden(page, "[aria-label=Logs] :is(tr, .legend), .stage, [data-caption]"),
      `${size}`,
    ).toEqual([]);
  }
});

test("in a window that is too small for them, the logs can be scrolled into view", async () => {
  const page = await open("#n=7&at=1", { viewport: { width: 1024, height: 650 } });
  await page.locator(".stage").hover();
  await page.mouse.wheel(0, 2000);
  await expect.poll(() => hidden(page, "tbody tr")).toEqual([]);
});

test.each([LAPTOP, PHONE, SMALL_PHONE])(
  "no member covers another one or the ring at $viewport.width px",
  async (screen) => {
    const page = await open(QUIET, screen);
    const found: string[] = [];
    for (const size of [1, 2, 3, 4, 5, 6, 7]) {
      const writes = Array.from({ length: size }, (_, place) => `${size}.write.${place + 1}.x.3`);
      await follow(page, `#n=${size}&at=${size}&do=${writes.join("~")}`);
      found.push(...(await collisions(page)).map((text) => `${size} members: ${text}`));
    }
    expect(found).toEqual([]);
  },
);

test.each([LAPTOP, SMALL_PHONE])(
  "every explanation is shown to its end at $viewport.width px",
  async (screen) => {
    const page = await open("#n=3&seed=1&at=0&end=9000&do=1.partition.1.23~9.write.1.x.3", screen);
    const cutOff = (caption: HTMLElement) =>
      caption.scrollHeight > caption.clientHeight + 1 ? [caption.innerText] : [];
    const found: string[] = [];
    while ((await now(page)) < 3_000_000) {
      await page.keyboard.press("ArrowRight");
      found.push(...(await page.locator("[data-caption]").evaluate(cutOff)));
    }
    expect(found).toEqual([]);
  },
);

test("a long answer at the edge of a phone is whole", async () => {
  const page = await open("#n=3&at=1&do=1.write.2.color.green~1.write.3.color.green", SMALL_PHONE);
  expect(await collisions(page)).toEqual([]);
});

test.each([LAPTOP, SMALL_PHONE])("the end of a lesson fits into $viewport.width px", async (screen) => {
  const page = await open("#n=3&seed=5&at=5000&lesson=losing-the-leader&do=1.crash.1~3000.restart.1", screen);
  expect(await hidden(page, ".guide > *, .guide button, .timeline > *")).toEqual([]);
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(screen.viewport.width);
});
