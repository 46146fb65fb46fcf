// Measures the first screen, scrolling and memory of the tree of keys, against three members, and fails
// if one misses its target: `KEYS=10000000 TENET=../target/release/tenet npm run console-figures`.
// It needs Linux and an idle machine.

import { existsSync, readFileSync } from "node:fs";
import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, inject, onTestFinished, test } from "vitest";
import { count } from "../../src/console/ui/format.ts";
import { launch } from "../browser.ts";
import { Api } from "./api.ts";
import { BULK_KEYS } from "./data.ts";
import { logIn } from "./harness.ts";
import { startProxy } from "./proxy.ts";

const FIRST_SCREEN_MS_MAX = 200;
/** Chromium draws at most 60, so this allows one late frame a second. */
const FRAMES_PER_S_MIN = 59;
const MEMORY_MB_MAX = 200;

const TREE = "#/keys";
const FLAT = "#/keys?prefix=/bulk/&flat=1";
const VIEWS = Object.entries({ tree: TREE, "flat list": FLAT });
const VISITS = 5;
const JUMPS = 50;
const SCROLL_S = 5;
const SCROLL_PX_PER_S = 4000;
const SAMPLE_MS = 250;
/** The share of the processors' time below which the machine counts as idle. */
const IDLE_LOAD_MAX = 0.2;

let browser: Browser;
let url = inject("url");
const lines: string[] = [];
const warnings = new Set<string>();

beforeAll(async () => {
  browser = await launch();
  lines.push(
    `${count(BULK_KEYS)} keys, Chromium ${browser.version()}, ${cpus().length} × ${cpus()[0]?.model}`,
  );
  if (process.env.PAGES) {
    url = await startProxy(process.env.PAGES, url);
    warnings.add("with PAGES, a proxy delays every call");
  }
  // The members may still be flushing the keys.
  await idle(20_000);
});

afterEach(() => Promise.all(browser.contexts().map((context) => context.close())));

afterAll(async () => {
  console.log([...lines, ...[...warnings].map((warning) => `WARNING: ${warning}`)].join("\n"));
  await browser.close();
});

test("first screen of a text file, for comparison", async () => {
  const times = [];
  for (let visit = 0; visit < VISITS; visit++) {
    const page = await newPage();
    await idle();
    await page.goto(`${url}/lab/assets/font-licence.txt`);
    await sleep(SAMPLE_MS);
    const painted = await page.waitForFunction(
      () => performance.getEntriesByName("first-contentful-paint")[0]?.startTime,
    );
    times.push((await painted.jsonValue())!);
    await page.close();
  }
  lines.push(`a text file: ${spread(times)}`);
});

test.each(VIEWS)("first screen of the %s", async (name, hash) => {
  const [cold, warm]: [Opening[], Opening[]] = [[], []];
  for (let visit = 0; visit < VISITS; visit++) {
    const page = await newPage();
    await page.addInitScript(timeOpening);
    for (const visits of [cold, warm]) {
      const report = opening(page);
      await open(page, hash);
      visits.push(await report);
      await page.goto("about:blank");
    }
    await page.close();
  }
  for (const [cache, visits] of Object.entries({ "empty cache": cold, "next visit": warm })) {
    const [keys, whole] = [visits.map(({ keys }) => keys), visits.map(({ whole }) => whole)];
    lines.push(`${name}, ${cache}: first screen ${spread(keys)}; whole page ${spread(whole)}`);
    expect.soft(median(keys), cache).toBeLessThan(FIRST_SCREEN_MS_MAX);
  }
});

test.each(VIEWS)("first screen of the %s after a log-in", async (name, hash) => {
  const api = new Api(inject("url"));
  await api.call("auth/enable");
  await api.logIn("root");
  onTestFinished(async () => void (await api.call("auth/disable")));
  const times = [];
  for (let visit = 0; visit < VISITS; visit++) {
    const page = await newPage();
    await page.addInitScript(timeOpening);
    await open(page, hash);
    await page.getByRole("dialog").waitFor();
    await idle();
    const report = opening(page);
    await logIn(page, "root");
    times.push((await report).whole);
    await page.close();
  }
  lines.push(`${name}, after a log-in: whole page ${spread(times)}`);
  expect(median(times)).toBeLessThan(FIRST_SCREEN_MS_MAX);
});

test("scrolling and memory", async () => {
  const page = await open(await newPage(), FLAT);
  lines.push(`all rows counted: ${await until(page, `[aria-setsize="${BULK_KEYS}"]`)}`);
  const peakMb = await watchMemory();
  await page.getByRole("treeitem").first().click();
  await page.locator(".cm-line").waitFor();
  await idle();
  const { frames, unread, rows } = await scroll(page);
  const rate = (frames.length * 1000) / frames.reduce((sum, ms) => sum + ms);
  lines.push(
    `scrolling over ${count(rows)} rows: ${count(rate)} frames a second, ${spread(frames)}; ${unread} of ${frames.length} had unread rows`,
  );
  lines.push(`jump to any row: ${spread(await jumps(page))}`);
  const { own, resident } = peakMb();
  lines.push(
    `peak memory of the page's process: ${count(own)} MB; ${count(resident)} MB with the mapped files of Chromium`,
  );
  expect.soft(rows, "rows scrolled").toBeGreaterThan(500);
  expect.soft(rate, "frames a second").toBeGreaterThanOrEqual(FRAMES_PER_S_MIN);
  expect.soft(own, "MB").toBeLessThan(MEMORY_MB_MAX);
});

test.each([
  ["bytes of all branches", TREE, '[role=treeitem]:has-text("bulk/") :text-matches("B$")'],
  ["search of all keys", "#/search?q=absent&in=keys", "text=Nothing matches"],
  ["search of all values", "#/search?q=absent&in=values", "text=Nothing matches"],
])("%s", async (name, hash, done) => {
  lines.push(`${name}: ${await until(await open(await newPage(), hash), done)}`);
});

/** A tab with a cache of its own. */
async function newPage(): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  page.setDefaultTimeout(200_000);
  return page;
}

async function open(page: Page, hash: string): Promise<Page> {
  await idle();
  await page.goto(`${url}/console/${hash}`);
  return page;
}

/** Waits until earlier work has ended, such as the opening of a window, or notes that it did not. */
async function idle(timeoutMs = 2000) {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length;
  for (const deadline = Date.now() + timeoutMs; Date.now() < deadline;) {
    const [before, began] = [idleMs(), Date.now()];
    await sleep(SAMPLE_MS);
    if (1 - (idleMs() - before) / (Date.now() - began) < IDLE_LOAD_MAX) return;
  }
  warnings.add("the machine was not idle before each measurement");
}

/** The times from the start of the navigation, or of a log-in, until something is on screen. */
interface Opening {
  /** The first keys, in the sketch or else in the tree. */
  keys: number;
  /** The tree of the application, which takes input. */
  whole: number;
}

/** The page reports by itself, since a question would run Playwright's scripts in it while it loads. */
async function opening(page: Page): Promise<Opening> {
  const report = await page.waitForEvent("console", (message) => message.type() === "info");
  return JSON.parse(report.text());
}

/** Runs in the page, and logs its `Opening` as Element Timing has it. */
function timeOpening() {
  new MutationObserver((_, observer) => {
    document.querySelector(".sketch .name")?.setAttribute("elementtiming", "sketch");
    const name = document.querySelector("[role=treeitem] .name");
    name?.setAttribute("elementtiming", "tree");
    if (name) observer.disconnect();
  }).observe(document, { childList: true, subtree: true });
  let began = 0;
  addEventListener("click", (event) => (began = event.timeStamp), true);
  let keys: number;
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      keys ??= entry.startTime - began;
      if ("identifier" in entry && entry.identifier === "tree")
        console.info(JSON.stringify({ keys, whole: entry.startTime - began }));
    }
  }).observe({ type: "element" });
}

async function until(page: Page, selector: string): Promise<string> {
  await page.locator(selector).first().waitFor();
  return `within ${count((await page.evaluate(() => performance.now())) / 1000)} s of opening the page`;
}

/** The times from a move of the scroll bar until the keys there are shown. */
function jumps(page: Page): Promise<number[]> {
  return page.getByRole("tree").evaluate(async (list, jumps) => {
    const times = [];
    for (let jump = 1; jump <= jumps; jump++) {
      const [began, old] = [performance.now(), list.querySelector("[role=treeitem]")!];
      list.scrollTop = (((jump * 37) % 101) / 101) * list.scrollHeight;
      do await new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
      while (old.isConnected || list.querySelector("[role=treeitem]:not(:has(.name))"));
      times.push(performance.now() - began);
    }
    return times;
  }, JUMPS);
}

/** Turns the wheel through rows that were not read before, and records the frames of the main thread. */
async function scroll(page: Page) {
  const list = page.getByRole("tree");
  const record = await list.evaluateHandle((list) => {
    const record = { frames: [] as number[], unread: 0, rows: 0, isOver: false };
    const follow = async () => {
      for (let last = await new Promise(requestAnimationFrame); !record.isOver;) {
        const now = await new Promise(requestAnimationFrame);
        record.frames.push(now - last);
        record.rows = Number(list.querySelector("[role=treeitem]")!.ariaPosInSet);
        if (list.querySelector("[role=treeitem]:not(:has(.name))")) record.unread++;
        last = now;
      }
    };
    list.addEventListener("scroll", follow, { once: true });
    return record;
  });
  const { x, y, width, height } = (await list.boundingBox())!;
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Input.synthesizeScrollGesture", {
    x: x + width / 2,
    y: y + height / 2,
    yDistance: -SCROLL_S * SCROLL_PX_PER_S,
    speed: SCROLL_PX_PER_S,
    gestureSourceType: "mouse",
  });
  return record.evaluate((record) => Object.assign(record, { isOver: true }));
}

/** Samples the largest process that renders, until the returned function is called for its peaks. */
async function watchMemory() {
  const { processInfo } = await (await browser.newBrowserCDPSession()).send("SystemInfo.getProcessInfo");
  const peak = { own: 0, resident: 0 };
  const sample = () => {
    for (const { id } of processInfo.filter(({ type }) => type === "renderer")) {
      // A spare process may have ended.
      const status = existsSync(`/proc/${id}`) ? readFileSync(`/proc/${id}/status`, "utf8") : "";
      const mb = (field: string) =>
        (Number(RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1] ?? 0) * 1024) / 1e6;
      peak.own = Math.max(peak.own, mb("RssAnon") + mb("RssShmem") + mb("VmSwap"));
      peak.resident = Math.max(peak.resident, mb("VmHWM"));
    }
  };
  const timer = setInterval(sample, SAMPLE_MS).unref();
  return () => {
    clearInterval(timer);
    expect(peak.own, "MB that were sampled").toBeGreaterThan(0);
    return peak;
  };
}

const median = (times: number[]) => times.toSorted((a, b) => a - b)[times.length >> 1]!;
const spread = (times: number[]) =>
  `median ${Math.round(median(times))} ms (${Math.round(Math.min(...times))} to ${Math.round(Math.max(...times))})`;
