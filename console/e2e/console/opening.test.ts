// How the page opens: the sketch of the first keys, and the application that takes its place.

import type { Locator, Page } from "playwright-core";
import { expect, test } from "vitest";
import { item } from "./browsing.ts";
import { press, see, useWorld } from "./harness.ts";

const APPLICATION = "**/assets/application-*.js";
const world = useWorld();

/** Reloads until the sketch is there. The application is held until the returned function is called. */
async function reloadToSketch(page: Page) {
  let release: () => void;
  const released = new Promise<void>((done) => (release = done));
  await page.route(APPLICATION, (route) => released.then(() => route.fallback()));
  await page.reload({ waitUntil: "commit" });
  await page.locator(".sketch .name").first().waitFor();
  return async () => {
    release();
    await page.getByRole("treeitem").first().waitFor();
  };
}

const firstNames = (within: Locator) =>
  within.locator(".name").evaluateAll((all) =>
    all.slice(0, 10).map((name) => {
      const { x, y, height } = name.getBoundingClientRect();
      return { text: name.textContent, x, y: y + height / 2 };
    }),
  );

test.each([
  ["", 1280],
  ["#/keys?prefix=/bulk/&flat=1", 1280],
  ["#/keys?prefix=/registry&sep=s/", 820],
  ["#/keys", 390],
])("the sketch of '%s' at width %i has the keys where the tree will", async (hash, width) => {
  const page = await world.open(hash, { viewport: { width, height: 800 } });
  const finish = await reloadToSketch(page);
  const sketched = await firstNames(page.locator(".sketch"));
  await finish();
  // To within 5 pixels.
  const near = sketched.map(({ text, x, y }) => ({
    text,
    x: expect.closeTo(x, -1),
    y: expect.closeTo(y, -1),
  }));
  await expect.poll(() => firstNames(page.getByRole("tree"))).toEqual(near);
  expect(await page.locator(".sketch").count()).toBe(0);
});

test("the document names one file, and the start page needs few", async () => {
  const page = await world.open();
  const html = await (await page.reload())!.text();
  expect(html.match(/assets\//g)).toHaveLength(1);
  await item(page, "bulk/").waitFor();
  const loaded = await page.evaluate(() => performance.getEntriesByType("resource").map(({ name }) => name));
  expect(new Set(loaded.filter((url) => url.includes("/assets/"))).size).toBeLessThan(8);
});

test("the tree begins with what the sketch has read, and a refresh reads anew", async () => {
  const page = await world.open();
  const finish = await reloadToSketch(page);
  await world.api.put("/afterwards", "");
  await finish();
  expect(await item(page, "afterwards").count()).toBe(0);
  await page.getByRole("button", { name: "Refresh" }).click();
  await item(page, "afterwards").waitFor();
  await world.api.call("kv/deleterange", { key: btoa("/afterwards") });
});

test("the sketch has the chosen theme", async () => {
  const page = await world.open("", { colorScheme: "light" });
  const paper = () => page.locator("html").evaluate((html) => getComputedStyle(html).backgroundColor);
  const light = await paper();
  await press(page, "Keyboard and display");
  await press(page, "Dark");
  await expect.poll(paper).not.toBe(light);
  const dark = await paper();
  const finish = await reloadToSketch(page);
  expect(await paper()).toBe(dark);
  await finish();
});

test("an error of the first call, and an application that does not load, are explained", async () => {
  const page = await world.open("#/keys?rev=999999999");
  await see(page.getByRole("alert"), "Choose an earlier revision");
  await page.route(APPLICATION, (route) => route.fulfill({ contentType: "text/javascript", body: "{" }));
  await page.reload();
  await see(page, "The console could not be loaded");
});
