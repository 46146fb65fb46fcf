// Edits lose nothing: merges, line ends, drafts, and the lines that are printed for a shell.

import * as fc from "fast-check";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { show } from "../../src/console/api/bytes.ts";
import { href } from "../../src/console/shell/address.ts";
import { editor, item, keysUnder, loseAnswer, retype, runLine, useWriter } from "./browsing.ts";
import { audit, press, see, submit } from "./harness.ts";

const { world, newPrefix, open } = useWriter(false);
const CLIPBOARD = { permissions: ["clipboard-read", "clipboard-write"] };
const saveButton = (page: Page) => page.getByRole("button", { name: "Save", exact: true });
const copied = (page: Page) => page.evaluate(() => navigator.clipboard.readText());

/** Lines with their numbers, some of which are changed. */
const lines = (length: number, changed: Record<number, string> = {}) =>
  Array.from({ length }, (_, at) => changed[at + 1] ?? `line ${at + 1}`).join("\n");

/** Opens the editor of a new key with this value. */
async function edit(value: string) {
  const key = `${newPrefix()}key`;
  await world.api.put(key, value);
  const page = await open(`#/keys?key=${key}`, CLIPBOARD);
  await press(page, "Edit");
  return { key, page, saved: () => expect.poll(() => world.api.get(key)) };
}

test.each([2, 5000])("changes of neighbouring lines of %i are merged", async (length) => {
  const { key, page, saved } = await edit(lines(length));
  await editor(page, "New value").pressSequentially("my ");
  await world.api.put(key, lines(length, { 2: "theirs" }));
  await submit(page, "Save");
  await see(page, "Both changes are merged");
  await submit(page, "Save");
  await saved().toBe(lines(length, { 1: "my line 1", 2: "theirs" }));
});

test("only collisions ask, they are in view, and Save waits for each", async () => {
  const { key, page, saved } = await edit(lines(120));
  await retype(page, lines(120, { 3: "only mine", 100: "my 100", 101: "my 101", 110: "my 110" }));
  await world.api.put(key, lines(120, { 5: "only theirs", 100: "their 100", 110: "their 110" }));
  await submit(page, "Save");
  await see(page, "collide in 2 places");
  const first = page.getByRole("group", { name: "Collision 1 of 2, at line 100" });
  expect(await first.locator("pre").allInnerTexts()).toEqual(["their 100\n", "my 100\n"]);
  expect(await audit(page)).toEqual([]);
  await first.getByLabel("Take theirs").check();
  expect(await saveButton(page).isDisabled()).toBe(true);
  await page.getByLabel("Keep mine").last().check();
  await press(page, "Edit the result");
  await page.getByRole("alert").waitFor({ state: "detached" });
  await editor(page, "New value").pressSequentially("first ");
  await submit(page, "Save");
  await saved().toBe(
    lines(120, {
      1: "first line 1",
      3: "only mine",
      5: "only theirs",
      100: "their 100",
      101: "my 101",
      110: "my 110",
    }),
  );
});

test("a value that is too long to merge says so, and waits for a choice", async () => {
  const { key, page } = await edit(lines(20_001));
  await editor(page, "New value").pressSequentially("my ");
  await world.api.put(key, lines(20_001, { 9: "theirs" }));
  await submit(page, "Save");
  await see(page, "not merged above 20,000 lines");
  expect(await saveButton(page).isDisabled()).toBe(true);
});

test("neither a second Enter nor a double click passes a warning", async () => {
  const { key, page, saved } = await edit(lines(5));
  await editor(page, "New value").pressSequentially("my ");
  await world.api.put(key, lines(5, { 5: "theirs" }));
  await saveButton(page).press("Enter");
  await see(page, "Both changes are merged");
  let saves = 0;
  page.on("request", (request) => (saves += Number(request.url().endsWith("/kv/txn"))));
  await page.keyboard.press("Enter");
  await saveButton(page).hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await editor(page, "New value").press("ControlOrMeta+Home");
  await page.keyboard.type("checked ");
  await submit(page, "Save");
  await saved().toBe(lines(5, { 1: "checked my line 1", 5: "theirs" }));
  expect(saves).toBe(1);
});

test.each([
  ["port=80\r\nhost=a\r\n", "port=8080\r\nnew\r\npasted\r\nhost=a\r\n"],
  ["port=80\r\nhost=a\nend\n", "port=8080\r\nnew\r\npasted\r\nhost=a\nend\n"],
  ["port=80\nhost=a\n", "port=8080\nnew\npasted\nhost=a\n"],
])("%j keeps its line ends", async (before, after) => {
  const { page, saved } = await edit(before);
  await page.evaluate(() => navigator.clipboard.writeText("\r\npasted"));
  await editor(page, "New value").press("End");
  await page.keyboard.type("80\nnew");
  await page.keyboard.press("ControlOrMeta+v");
  await submit(page, "Save");
  await saved().toBe(after);
});

test("a copy of a value has the stored bytes", async () => {
  const page = await open("#/keys?key=/app/config.json", CLIPBOARD);
  await press(page, "Copy the value");
  await see(page, "Copied");
  expect(await copied(page)).toBe(await world.api.get("/app/config.json"));
});

test("a draft outlasts Back and another key, and a reload asks first", async () => {
  const prefix = newPrefix();
  for (const name of ["a", "b"]) await world.api.put(prefix + name, `old ${name}`);
  const page = await open(`#/keys?prefix=${prefix}`);
  await item(page, "a").click();
  await press(page, "Edit");
  await retype(page, "new a");
  await page.goBack();
  await page.getByRole("region", { name: `Unsaved edit of ${prefix}a` }).waitFor();
  expect(await audit(page)).toEqual([]);
  await item(page, "b").click();
  await press(page, "Edit");
  await retype(page, "new b");
  await press(page, "Cancel");
  await press(page.getByRole("region", { name: `Unsaved edit of ${prefix}b` }), "Discard");

  const asked = page.waitForEvent("dialog");
  await page.evaluate(() => void setTimeout(() => location.reload()));
  expect((await asked).type()).toBe("beforeunload");
  await (await asked).dismiss();
  await press(page, "Go on editing");
  await submit(page, "Save");
  await see(editor(page, "Value"), "new a");
  expect(await page.getByText("Unsaved edit").count()).toBe(0);
  expect(await world.api.get(`${prefix}b`)).toBe("old b");
});

test.each(["first", "second"])("after a lost answer, a save of the %s text blames nobody", async (text) => {
  const { page, saved } = await edit("old");
  await loseAnswer(page);
  await retype(page, "first");
  await submit(page, "Save");
  await see(page.getByRole("alert"), "does not answer");
  const warning = await page.getByRole("alert").innerText();
  await retype(page, text);
  await submit(page, "Save");
  await see(page, /^Saved$/);
  await saved().toBe(text);
  expect(warning).toContain("The change may still have happened");
});

test("the line of a deletion, run by a shell, deletes what the dialog says", async () => {
  const page = await open("#/keys");
  const name = fc.string({
    unit: fc.constantFrom(..."\0\x01\n\\'\"$`!* a-\xc3\xa4\xff"),
    minLength: 1,
    maxLength: 5,
  });
  const property = fc.asyncProperty(name, async (name) => {
    const prefix = newPrefix();
    const [dir, others] = [`${prefix}${name}/`, [prefix, `${prefix}${name}`, `${prefix}z/key`]];
    await world.api.putAll([`${dir}key`, ...others].map((key) => [Buffer.from(key, "latin1"), ""]));
    await page.evaluate((hash) => (location.hash = hash), href("keys", { prefix, dir: show(dir) }));
    await item(page, "z/").waitFor();
    await page.getByRole("heading", { name: show(dir) }).waitFor();
    await press(page, "Delete directory");
    const dialog = page.getByRole("dialog", { name: "Delete 1 key?" });
    await dialog.waitFor();
    const printed = await dialog.locator("code").allTextContents();
    await press(dialog, "Cancel");
    expect(printed).toHaveLength(name.includes("\0") ? 0 : 1);
    for (const line of printed) {
      expect(runLine(line)).toBe("1\n");
      expect((await keysUnder(world.api, prefix)).map(({ key }) => atob(key))).toEqual(others.sort());
    }
  });
  await fc.assert(property, { numRuns: 8, examples: [["\0\x01"], ["'\xff\\"]], endOnFailure: true });
});

test("the line of a watch watches its prefix, and runs nothing", async () => {
  const page = await open("#/watch?prefix=/app/", CLIPBOARD);
  await press(page, "Copy the etcdctl line");
  await see(page, "Copied");
  expect(await copied(page)).toBe(`etcdctl --endpoints=${world.api.url} watch --prefix /app/`);
});
