// Starts a lab and a browser for the tests: `tenet lab` and Chromium, on this machine.
//
// LAB_URL is the address of a lab that runs already.

import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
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

export async function numberOf(page: Page, selector: string, name: string): Promise<number> {
  return Number(await page.locator(selector).getAttribute(name));
}
