// The tree of keys, values, the search, and guarded edits.

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { prefixRange } from "../../src/console/api/bytes.ts";
import { PAGE_CHILDREN } from "../../src/console/limits.ts";
import { count } from "../../src/console/ui/format.ts";
import { base64, passwordOf } from "./api.ts";
import { editor, item, keysUnder, options, putMany, retype, seeRows, useWriter } from "./browsing.ts";
import { BULK_KEYS, bulkKey } from "./data.ts";
import { audit, press, see, submit, useWorld } from "./harness.ts";

const nameOf = (index: number) => bulkKey(index).slice("/bulk/".length);

describe.each([false, true])("looking, with authentication %s", (auth) => {
  const world = useWorld({ auth });
  const as = auth ? { user: "root" } : {};

  test("branches have keys and bytes, and open by mouse and keyboard", async () => {
    const page = await world.open("#/keys", as);
    await see(item(page, "bulk/"), `${count(BULK_KEYS)} keys`);
    await see(item(page, "bulk/"), /\d [KM]iB/);
    await item(page, "bulk/").click();
    await item(page, "000/").waitFor();
    for (const key of ["ArrowDown", "ArrowRight"]) await page.keyboard.press(key);
    await item(page, "0000001").waitFor();
    for (const key of ["j", "j", "Enter"]) await page.keyboard.press(key);
    await see(editor(page, "Value"), "value 1");
    expect(await audit(page)).toEqual([]);
    for (const key of ["ArrowLeft", "ArrowLeft"]) await page.keyboard.press(key);
    await item(page, "0000001").waitFor({ state: "detached" });
  });

  test("any row of a flat list is reached by a link, by End and by the scroll bar", async () => {
    const deep = Math.floor(BULK_KEYS * 0.7) + 3;
    const page = await world.open(`#/keys?prefix=/bulk/&flat=1&key=${bulkKey(deep)}`, as);
    expect(await item(page, nameOf(deep)).getAttribute("aria-posinset")).toBe(String(deep + 1));
    await page.getByRole("tree").press("End");
    await item(page, nameOf(BULK_KEYS - 1)).waitFor();
    await page.getByRole("tree").evaluate((list) => (list.scrollTop = list.scrollHeight / 2));
    const position = async () =>
      Number(await page.getByRole("treeitem").first().getAttribute("aria-posinset"));
    await expect.poll(async () => (await position()) / BULK_KEYS).toBeCloseTo(0.5, 1);
    await item(page, nameOf(await position())).waitFor();
    expect(await page.getByRole("treeitem").count()).toBeLessThan(60);
  });

  test("values are shown as what they are, and can be copied and downloaded", async () => {
    const page = await world.open("#/keys", { ...as, permissions: ["clipboard-read", "clipboard-write"] });
    for (const [key, kind, text] of [
      ["/app/config.json", "JSON", '"pool": 40'],
      ["/app/routes.yaml", "YAML", "service: cart"],
      ["/app/motd", "Text", "on Sunday"],
      ["/app/report.gz", "JSON in gzip", '"orders": 1284'],
      ["/registry/pods/shop/cart-1", "Kubernetes Pod", "image: registry.example/cart:1.4.2"],
      ["/registry/deployments/shop/cart", "Kubernetes Deployment", "replicas: 12"],
      ["/app/seed", "Binary", "0001 02fe ff"],
    ] as const) {
      await page.goto(`${world.api.url}/console/#/keys?key=${key}`);
      await see(editor(page, "Value"), text);
      await see(page, new RegExp(`^${kind}$`));
    }
    const copied = () => page.evaluate(() => navigator.clipboard.readText());
    await press(page, "Copy the value");
    await expect.poll(copied).toContain("0001 02fe ff");
    await press(page, "Copy the command");
    await expect
      .poll(copied)
      .toBe(`etcdctl --endpoints=${world.api.url}${auth ? " --user=root" : ""} get /app/seed`);
    const [file] = await Promise.all([page.waitForEvent("download"), press(page, "Download the value")]);
    expect([...readFileSync(await file.path())]).toEqual([0, 1, 2, 0xfe, 0xff]);
  });

  test("a search finds keys, values and regular expressions, and explains a bad one", async () => {
    const page = await world.open(`#/search?prefix=/bulk/&q=VALUE ${BULK_KEYS - 1}`, as);
    await see(page, `1 match in ${count(BULK_KEYS)} keys`);
    await options(page, "Matches").click();
    await see(editor(page, "Value"), `value ${BULK_KEYS - 1}`);
    expect(await audit(page)).toEqual([]);
    await press(page, "Keys");
    await see(page, "Nothing matches");
    await page.getByLabel("Pattern").fill("/000001[27]$");
    await press(page, "Regular expression");
    await seeRows(page, "Matches", [bulkKey(12), bulkKey(17)]);
    await page.getByLabel("Pattern").fill("(");
    await page.keyboard.press("Enter");
    await see(page.getByRole("alert"), "unclosed group");
  });
});

describe("scrolling", () => {
  const world = useWorld();

  test("after the wheel, the rows are in order, each with its key and at its place", async () => {
    const page = await world.open("#/keys?prefix=/bulk/&flat=1");
    await page.locator(`[aria-setsize="${BULK_KEYS}"]`).first().hover();
    const { height } = (await page.getByRole("treeitem").first().boundingBox())!;
    const rows = () =>
      page.getByRole("treeitem").evaluateAll((all: HTMLElement[]) =>
        all.map((row) => ({
          index: row.offsetTop / row.offsetHeight,
          name: row.querySelector(".name")?.textContent,
        })),
      );
    await page.mouse.wheel(0, 20 * height);
    await item(page, nameOf(0)).waitFor({ state: "detached" });
    const misplaced = async () =>
      (await rows()).filter(
        ({ index, name }, at, all) => index !== all[0]!.index + at || name !== nameOf(index),
      );
    await expect.poll(misplaced).toEqual([]);
    await item(page, nameOf(35)).click();
    await see(editor(page, "Value"), "value 35");
  });

  test("the next rows are read before they scroll into view", async () => {
    const page = await world.open("#/keys?prefix=/bulk/&flat=1");
    await page.locator(`[aria-setsize="${BULK_KEYS}"]`).first().waitFor();
    const { height } = (await page.getByRole("treeitem").first().boundingBox())!;
    await Promise.all([
      page.waitForRequest((request) => request.postDataJSON()?.skip === PAGE_CHILDREN),
      page.getByRole("tree").evaluate((list, top) => (list.scrollTop = top), (PAGE_CHILDREN - 80) * height),
    ]);
  });
});

describe("with rights to some keys", () => {
  const world = useWorld({ auth: true });

  test("a reader starts at its prefix, finds nothing else, and cannot edit", async () => {
    const page = await world.open("#/keys", { user: "bob" });
    await item(page, "shop/").click();
    await item(page, "cart-0").click();
    await see(page, "Kubernetes Pod");
    expect(await page.getByRole("button", { name: /^(Edit|Delete|New key)$/ }).count()).toBe(0);
    await page.goto(`${world.api.url}/console/#/search?prefix=/&q=coredns`);
    await see(page, "12 matches in 72 keys");
    await page.goto(`${world.api.url}/console/#/keys?prefix=/app/`);
    await see(page.getByRole("alert"), "Permission denied");
  });

  test("single keys and ranges that are no prefix can be chosen", async () => {
    const name = "ranges";
    await world.api.call("auth/user/add", { name, password: passwordOf(name) });
    await world.api.call("auth/role/add", { name });
    await world.api.call("auth/user/grant", { user: name, role: name });
    for (const perm of [
      { key: base64("/app/motd") },
      { key: base64(bulkKey(3)), range_end: base64(bulkKey(6)) },
    ]) {
      await world.api.call("auth/role/grant", { name, perm });
    }
    const page = await world.open("#/keys", { user: name });
    await item(page, "motd").waitFor();
    await page.getByLabel("What you may read").selectOption({ index: 1 });
    await see(page, "3 keys at revision");
    await world.api.call("auth/user/delete", { name });
    await world.api.call("auth/role/delete", { role: name });
  });
});

describe.each([false, true])("writing, with authentication %s", (auth) => {
  const { world, newPrefix, open } = useWriter(auth);

  test("an empty prefix teaches; keys of any bytes appear as text, under any separator", async () => {
    const prefix = newPrefix();
    const page = await open(`#/keys?prefix=${prefix}`);
    await see(page, `put ${prefix}greeting hello`);
    await world.api.put(Buffer.from(`${prefix}a::<b>\xff`, "latin1"), "<i>plain</i>");
    await item(page, "a::<b>\\xff").waitFor();
    await page.getByLabel("Separator").fill("::");
    await page.keyboard.press("Enter");
    await item(page, "<b>\\xff").click();
    await see(editor(page, "Value"), "<i>plain</i>");
  });

  test("a key is created only if it is new, and deleted only as it was seen", async () => {
    const prefix = newPrefix();
    await world.api.put(`${prefix}taken`, "theirs");
    const page = await open(`#/keys?prefix=${prefix}`);
    await press(page, "New key");
    await retype(page, "mine");
    await submit(page, "Save", { Key: `${prefix}taken` });
    await see(page, "this key exists");
    await submit(page, "Save", { Key: `${prefix}free` });
    await see(editor(page, "Value"), "mine");
    await press(page, "Delete");
    await world.api.put(`${prefix}free`, "quicker");
    await submit(page, "Delete the key");
    await see(page, "Nothing was deleted");
    await see(editor(page, "Value"), "quicker");
    await press(page, "Delete");
    await submit(page, "Delete the key");
    await item(page, "free").waitFor({ state: "detached" });
    expect(await keysUnder(world.api, prefix)).toMatchObject([{ value: base64("theirs") }]);
  });

  test("an edit is merged with a quicker one, and keeps the lease and every digit", async () => {
    const [key, lease] = [`${newPrefix()}config`, await world.api.grant(600)];
    const json = (a: number, z: number) => `{"a":${a},"id":9007199254740993,"z":${z}}`;
    await world.api.put(key, json(1, 1), lease);
    const page = await open(`#/keys?key=${key}`);
    await press(page, "Edit");
    await retype(page, json(2, 1));
    await world.api.put(key, json(1, 3), lease);
    await submit(page, "Save");
    await see(page, "Both changes are merged");
    expect(await world.api.get(key)).toBe(json(1, 3));
    expect(await audit(page)).toEqual([]);
    await submit(page, "Save");
    await see(page, "Version 3");
    expect(await keysUnder(world.api, key)).toMatchObject([{ value: base64(json(2, 3)), lease }]);

    await press(page, "Edit");
    await retype(page, json(4, 3));
    await world.api.put(key, json(5, 3), lease);
    await submit(page, "Save");
    await see(page, "collide in 1 place");
    await page.getByLabel("Take theirs").press("Space");
    await submit(page, "Save");
    await see(page, "Version 5");
    expect(await world.api.get(key)).toBe(json(5, 3));
    await world.api.call("lease/revoke", { ID: lease });
  });

  test("coloured text is typed over, also with an input method, within the content policy", async () => {
    const key = `${newPrefix()}config`;
    await world.api.put(key, '{"a":111,"b":222}');
    const page = await open(`#/keys?key=${key}`);
    await press(page, "Edit");
    await editor(page, "New value").press("ControlOrMeta+a");
    await page.keyboard.type("[34]");
    await expect.poll(() => editor(page, "New value").innerText()).toBe("[34]");
    await page.keyboard.press("ControlOrMeta+a");
    const devtools = await page.context().newCDPSession(page);
    await devtools.send("Input.imeSetComposition", { text: "5", selectionStart: 1, selectionEnd: 1 });
    await page.keyboard.insertText("56");
    await submit(page, "Save");
    await expect.poll(() => world.api.get(key)).toBe("56");
  });

  test("a search pauses after a batch, can be stopped, and goes on at its revision", async () => {
    const prefix = newPrefix();
    await putMany(world.api, 10_050, (index) => `${prefix}${index}`);
    const page = await open(`#/search?prefix=${prefix}&q=value`);
    await see(page, "10,000 matches in 10,000 of 10,050 keys");
    await world.api.call("kv/deleterange", prefixRange(prefix));
    // The request is held, so that it is still running however fast the member is.
    let isHeld = true;
    await page.route("**/browse/search", (route) => isHeld || route.continue());
    await Promise.all([page.waitForRequest("**/browse/search"), press(page, "Search on")]);
    const aborted = page.waitForEvent("requestfailed", (request) => request.url().endsWith("/search"));
    await Promise.all([aborted, press(page, "Stop")]);
    isHeld = false;
    await press(page, "Search on");
    await see(page, "10,050 matches in 10,050 keys");
  });
});
