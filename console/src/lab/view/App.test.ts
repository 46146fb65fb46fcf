// Tests the page with recorded responses of the server.

import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { flushSync, mount, unmount } from "svelte";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { lessons } from "../lessons/index.ts";
import { FIRST, toLink } from "../link.ts";
import type { Input } from "../trace.ts";
import App from "./App.svelte";

const recording = gunzipSync(readFileSync("src/lab/lessons/runs/who-can-write.json.gz")).toString();
let page: Record<string, unknown>;
let asked: Input[];
let answer: () => Response;

beforeEach(() => {
  asked = [];
  answer = () => new Response(recording);
  vi.stubGlobal("fetch", (_: string, { body }: { body: string }) => {
    asked.push(JSON.parse(body) as Input);
    return Promise.resolve(answer());
  });
  location.hash = "";
});
afterEach(async () => {
  await unmount(page);
  vi.unstubAllGlobals();
});

async function open() {
  page = mount(App, { target: document.body });
  await vi.waitFor(() => expect(document.querySelector("[data-now], [role=alert]")).not.toBeNull());
  flushSync();
}
const click = (selector: string) =>
  document.querySelector(selector)!.dispatchEvent(new MouseEvent("click", { bubbles: true }));

test("the tool of the first question cuts the leader off, at this moment", async () => {
  await open();
  expect(document.querySelector("#lesson")!.textContent).toContain("Who can still write?");
  click("[data-offer]");
  await vi.waitFor(() => expect(asked.length).toBe(2));
  expect(asked[1]!.actions).toMatchObject([{ do: "partition", groups: [[1], [2, 3]] }]);
  expect(asked[1]!.end_ms).toBeGreaterThan(asked[1]!.actions[0]!.at_ms);
});

test("a refusal is shown in the server's words, and the picture stays", async () => {
  await open();
  answer = () =>
    new Response(JSON.stringify({ error: "1001 actions: at most 1000 are taken" }), { status: 400 });
  click('[data-tool="write"]');
  await vi.waitFor(() =>
    expect(document.querySelector("[role=alert]")?.textContent).toContain("at most 1000"),
  );
  expect(document.querySelectorAll("[data-member]")).toHaveLength(3);
});

test("a server that answers nonsense is as good as none", async () => {
  answer = () => new Response("<html>", { status: 502 });
  await open();
  expect(document.querySelector("[role=alert]")!.textContent).toContain("502");
  expect(document.querySelector("[role=alert] button")!.textContent).toBe("Try again");
});

test("the logs say in words what their colours mean", async () => {
  await open();
  const cells = [...document.querySelectorAll("td .cell")].map((cell) =>
    cell.textContent!.replace(/\s+/g, " "),
  );
  expect(cells.length).toBeGreaterThan(3);
  for (const cell of cells) expect(cell).toMatch(/term \d+, committed and applied/);
});

test("a lesson offers nothing until its own cluster has come, also after a second attempt", async () => {
  await open();
  answer = () => new Response("<html>", { status: 502 });
  const { id, input } = lessons.find(({ title }) => title === "Two against two")!;
  location.hash = toLink({ input: { ...FIRST, ...input }, at_us: 0, lesson: id });
  await vi.waitFor(() => expect(document.querySelector("[role=alert] button")).not.toBeNull());
  expect(document.querySelector("#lesson")!.textContent).toBe("Two against two");
  expect(document.querySelector("[data-offer]")).toBeNull();

  answer = () => new Response(recording);
  click("[role=alert] button");
  await vi.waitFor(() => expect(document.querySelector("[data-offer]")?.textContent).toContain("Split"));
});
