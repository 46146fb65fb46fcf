// Measures the first screen, scrolling and memory of the tree of keys, against three members:
// `KEYS=10000000 TENET=../target/release/tenet npm run console-figures`. It needs Linux, and an idle
// machine gives the best numbers.

import { readFileSync } from "node:fs";
import type { Browser, Page } from "playwright-core";
import { inject, test } from "vitest";
import { count } from "../../src/console/ui/format.ts";
import { launch } from "../browser.ts";
import { BULK_KEYS } from "./data.ts";

const TREE = "#/keys";
const FLAT = "#/keys?prefix=/bulk/&flat=1";
const VISITS = 7;
const JUMPS = 100;
const SCROLL_MS = 5000;
const SCROLL_PX_PER_FRAME = 64;

test("figures", { timeout: 900_000 }, async () => {
  const browser = await launch();
  const lines = [`${count(BULK_KEYS)} keys`];
  for (const [name, hash] of Object.entries({ tree: TREE, "flat list": FLAT })) {
    const [cold, warm]: [number[], number[]] = [[], []];
    for (let visit = 0; visit < VISITS; visit++) {
      const page = await open(browser, hash);
      cold.push(await firstRows(page));
      await page.reload();
      warm.push(await firstRows(page));
      await page.close();
    }
    lines.push(`first screen of the ${name}: ${spread(cold)} with an empty cache; ${spread(warm)} on reload`);
  }
  const page = await open(browser, FLAT);
  lines.push(`all rows counted: ${await until(page, `[aria-setsize="${BULK_KEYS}"]`)}`);
  lines.push(`jump to any row: ${spread(await jumps(page))}`);
  const frames = await scroll(page);
  lines.push(
    `scrolling: ${count((frames.length * 1000) / SCROLL_MS)} frames a second, each ${spread(frames)}`,
  );
  lines.push(`memory after that: ${await memory(browser, page)}`);
  const measured = '[role=treeitem]:has-text("bulk/") :text-matches("B$")';
  lines.push(`bytes of all branches: ${await until(await open(browser, TREE), measured)}`);
  for (const target of ["keys", "values"]) {
    const searching = await open(browser, `#/search?q=absent&in=${target}`);
    lines.push(`search of all ${target}: ${await until(searching, "text=Nothing matches")}`);
  }
  console.log(lines.join("\n"));
  await browser.close();
});

async function open(browser: Browser, hash: string): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  page.setDefaultTimeout(300_000);
  await page.addInitScript(() => {
    const painted = new Promise((done) => {
      // A timer that is set in a frame runs once that frame is painted.
      const look = () =>
        document.querySelector("[role=treeitem] .name")
          ? setTimeout(() => done(performance.now()))
          : requestAnimationFrame(look);
      look();
    });
    Object.assign(globalThis, { painted });
  });
  await page.goto(`${inject("url")}/console/${hash}`);
  return page;
}

/** The time from the beginning of the navigation to the first painted keys. */
const firstRows = (page: Page) => page.evaluate<number>("painted");

async function until(page: Page, selector: string): Promise<string> {
  await page.locator(selector).first().waitFor();
  return `within ${count((await page.evaluate(() => performance.now())) / 1000)} s of opening the page`;
}

/** The times from a move of the scroll bar until the keys there are shown. */
function jumps(page: Page): Promise<number[]> {
  return page.getByRole("tree").evaluate(async (list, jumps) => {
    const times = [];
    for (let jump = 1; jump <= jumps; jump++) {
      const began = performance.now();
      list.scrollTop = (((jump * 37) % 101) / 101) * list.scrollHeight;
      do await new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
      while (list.querySelector("[role=treeitem]:not(:has(.name))"));
      times.push(performance.now() - began);
    }
    return times;
  }, JUMPS);
}

/** The duration of each frame while the list scrolls through rows that were not read before. */
function scroll(page: Page): Promise<number[]> {
  return page.getByRole("tree").evaluate(
    async (list, { ms, px }) => {
      const times = [];
      const began = await new Promise(requestAnimationFrame);
      for (let last = began; last - began < ms;) {
        list.scrollTop += px;
        const now = await new Promise(requestAnimationFrame);
        times.push(now - last);
        last = now;
      }
      return times;
    },
    { ms: SCROLL_MS, px: SCROLL_PX_PER_FRAME },
  );
}

/** The heap of the page, and the private memory of the largest process that renders. */
async function memory(browser: Browser, page: Page): Promise<string> {
  const { usedSize } = await (await page.context().newCDPSession(page)).send("Runtime.getHeapUsage");
  const { processInfo } = await (await browser.newBrowserCDPSession()).send("SystemInfo.getProcessInfo");
  const kibibytes = processInfo
    .filter(({ type }) => type === "renderer")
    .map(({ id }) => Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${id}/status`, "utf8"))![1]));
  return `${count((Math.max(...kibibytes) * 1024) / 1e6)} MB in its process, ${count(usedSize / 1e6)} MB of them JavaScript`;
}

function spread(times: number[]): string {
  const sorted = times.map(Math.round).sort((a, b) => a - b);
  return `median ${sorted[sorted.length >> 1]} ms, longest ${sorted.at(-1)} ms`;
}
