// Starts a lab and a browser for the tests: `tenet lab` and Chromium, on this machine.
//
// LAB_URL is the address of a lab that runs already.

import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { faultsOf, launch, TENET } from "./browser.ts";

export interface Lab {
  url: string;
  browser: Browser;
  end: () => Promise<void>;
}

export async function startLab(): Promise<Lab> {
  const server = process.env.LAB_URL ? null : startServer(TENET);
  const url = process.env.LAB_URL ?? (await server!.url);
  const browser = await launch();
  return {
    url,
    browser,
    end: async () => {
      await browser.close();
      server?.process.kill();
    },
  };
}

export function startServer(binary: string): { process: ChildProcess; url: Promise<string> } {
  const process = spawn(binary, ["lab", "--no-open"], { stdio: ["ignore", "pipe", "inherit"] });
  const url = new Promise<string>((resolve, reject) => {
    process.on("error", reject);
    process.on("exit", (code) => reject(new Error(`${binary} lab has ended with code ${code}`)));
    createInterface(process.stdout!).on("line", (line) => {
      const found = /http:\S+/.exec(line);
      if (found) resolve(found[0]);
    });
  });
  return { process, url };
}

/** Asks the lab at `url` for the run of an input. */
export function askForRun(url: string, input: object): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(`${url}api/run`, { method: "POST", headers, body: JSON.stringify(input) });
}

/** Opens a page and collects its violations: errors, and requests to other origins. */
export async function openPage(lab: Lab, hash = "", options: BrowserContextOptions = {}) {
  const context = await lab.browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(30_000);
  const faults = faultsOf(page, lab.url);
  await page.goto(lab.url + hash);
  return { page, faults };
}

export type Open = (hash?: string, options?: BrowserContextOptions) => Promise<Page>;

/**
 * Gives a file a lab, and a function that opens its page. Time moves only when a test moves it, since
 * the page has no motion. Any fault of a page fails its test.
 */
export function useLab(): Open {
  let lab: Lab;
  const faults: string[][] = [];
  beforeAll(async () => void (lab = await startLab()));
  afterEach(async () => {
    for (const context of lab.browser.contexts()) await context.close();
    expect(faults.splice(0).flat()).toEqual([]);
  });
  afterAll(() => lab.end());
  return async (hash, options) => {
    const opened = await openPage(lab, hash, { reducedMotion: "reduce", ...options });
    faults.push(opened.faults);
    await opened.page.locator("[data-now]").waitFor();
    return opened.page;
  };
}

/** A healthy cluster without a lesson, paused. */
export const QUIET = "#n=3&seed=1&at=500&end=4000";

export const member = (id: number) => `[data-member="${id}"]`;
export const button = (id: number) => `${member(id)} [role=button]`;
export const now = (page: Page) => numberOf(page, "[data-now]", "data-now");

/** Follows a link in a page that is open, and waits until its moment is shown. */
export async function follow(page: Page, hash: string) {
  const answered = page.waitForResponse("**/api/run");
  await page.evaluate((hash) => (location.hash = hash), hash);
  await answered;
  const at_us = Math.round(1000 * Number(new URLSearchParams(hash.slice(1)).get("at")));
  await page.locator(`[data-now="${at_us}"]`).waitFor();
}

/** Holds back the page's requests for runs until the returned function is called. */
export async function holdRuns(page: Page): Promise<() => void> {
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route("**/api/run", (route) => released.then(() => route.continue()));
  return release;
}

/** The texts of those elements that are not wholly in the window, or are cut off by an ancestor. */
export function hidden(page: Page, selector: string): Promise<string[]> {
  return page.locator(selector).evaluateAll(
    (elements) =>
      new Promise<string[]>((resolve) => {
        const observer = new IntersectionObserver((entries) => {
          observer.disconnect();
          resolve(entries.filter((it) => it.intersectionRatio < 0.99).map((it) => it.target.textContent));
        });
        for (const element of elements) observer.observe(element);
      }),
  );
}

export async function numberOf(page: Page, selector: string, name: string): Promise<number> {
  return Number(await page.locator(selector).getAttribute(name));
}
