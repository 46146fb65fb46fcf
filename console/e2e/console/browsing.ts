// What the tests of the pages for keys share.

import { execFile, execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { BrowserContextOptions, Page } from "playwright-core";
import { afterEach, expect, onTestFinished } from "vitest";
import { prefixRange } from "../../src/console/api/bytes.ts";
import type { RangeResponse } from "../../src/console/api/messages.ts";
import { chunks } from "../../src/console/time/plan.ts";
import { TENET } from "../browser.ts";
import { passwordOf, type Api } from "./api.ts";
import { allowChanges, useWorld } from "./harness.ts";

/** The shared cluster, with a prefix of its own for each test, in which alice may write. */
export function useWriter(auth: boolean) {
  const world = useWorld({ auth });
  const root = `/app/${crypto.randomUUID().slice(0, 8)}/`;
  let tests = 0;
  afterEach(() => deleteAll(world.api, root));
  return {
    world,
    newPrefix: () => `${root}${tests++}/`,
    async open(hash: string, options: BrowserContextOptions = {}) {
      const page = await world.open(hash, auth ? { user: "alice", ...options } : options);
      await allowChanges(page);
      return page;
    },
  };
}

export const item = (page: Page, name: string) =>
  page.getByRole("treeitem").filter({ has: page.getByText(name, { exact: true }) });
export const editor = (page: Page, name: string) => page.getByRole("textbox", { name, exact: true });
export const options = (page: Page, name: string) => page.getByRole("listbox", { name }).getByRole("option");

/** Waits until a list has exactly these rows, each of which may go on. */
export async function seeRows(page: Page, name: string, rows: string[]) {
  const texts = async () =>
    (await options(page, name).allInnerTexts()).map((text) => text.replace(/\s+/g, " "));
  await expect.poll(texts).toEqual(rows.map((row) => expect.stringContaining(row)));
}

/** Waits until the difference in view removes the one text and adds the other. */
export async function seeDifference(page: Page, removed: string, added: string) {
  await page.locator(".cm-deletedChunk", { hasText: removed }).first().waitFor();
  await page.locator(".cm-changedLine", { hasText: added }).first().waitFor();
}

export async function retype(page: Page, text: string) {
  await editor(page, "New value").press("ControlOrMeta+a");
  await page.keyboard.insertText(text);
}

export async function putMany(api: Api, keys: number, keyOf: (index: number) => string, length = 0) {
  const pairs = Array.from({ length: keys }, (_, index): [string, string] => [
    keyOf(index),
    `value ${index}`.padEnd(length, "."),
  ]);
  for (const batch of chunks(pairs, 128)) await api.putAll(batch);
}

/** Passes on the next `passed` writes of a page, and then one whose answer is lost. */
export async function loseAnswer(page: Page, passed = 0) {
  await page.route("**/kv/txn", async (route) => {
    if (!route.request().postData()!.includes("request_put") || passed-- !== 0) return route.fallback();
    await route.fetch();
    await route.abort();
  });
}

export async function saveSnapshot(api: Api): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "tenet-snapshot-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const flags = [`--endpoints=${api.url}`, ...(api.token ? [`--user=root:${passwordOf("root")}`] : [])];
  await promisify(execFile)(TENET, ["ctl", ...flags, "snapshot", "save", join(folder, "backup.db")]);
  return join(folder, "backup.db");
}

/** Runs a line of a page in bash, with `tenet ctl` as etcdctl. Returns its output, with a character for each byte. */
export const runLine = (line: string) =>
  execFileSync("bash", ["-c", `etcdctl() { "$0" ctl "$@"; }; ${line}`, TENET]).toString("latin1");

export const deleteAll = (api: Api, prefix: string) => api.call("kv/deleterange", prefixRange(prefix));

export async function keysUnder(api: Api, prefix: string) {
  return (await api.call<RangeResponse>("kv/range", prefixRange(prefix))).kvs ?? [];
}

export async function valuesUnder(api: Api, prefix: string) {
  return (await keysUnder(api, prefix)).map(({ value = "" }) => atob(value));
}
