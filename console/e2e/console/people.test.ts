// Keyboard, palette, links, settings and empty states.

import { describe, expect, test } from "vitest";
import { runLine } from "./browsing.ts";
import { audit, press, see, useWorld } from "./harness.ts";

describe.each([false, true])("with authentication %s", (auth) => {
  const world = useWorld({ auth });
  const as = auth ? { user: "root" } : {};

  test("keys open pages, the browser goes back, and fields keep their letters", async () => {
    const page = await world.open("#/members", as);
    await page.keyboard.type("gw");
    await see(page, "Watching");
    await page.keyboard.type("s/gl");
    await see(page, "Paused");
    expect(new URL(page.url()).hash).toBe("#/watch?filter=gl");
    await page.keyboard.press("Escape");
    await page.keyboard.type("s");
    await see(page, "Watching");
    await page.goBack();
    await expect.poll(() => page.title()).toBe("Members · Tenet");
    await page.goForward();
    expect(await page.getByLabel("Filter").inputValue()).toBe("gl");
  });

  test("a change is made with the keyboard alone, and the focus returns", async () => {
    const page = await world.open("#/access", as);
    const focused = () => page.evaluate(() => document.activeElement?.textContent?.trim());
    await see(page, "Add a role");
    await expect.poll(() => page.keyboard.press("Tab").then(focused)).toBe("Add a role");
    await page.keyboard.press("Enter");
    await expect.poll(focused).toBe("Allow changes");
    await page.keyboard.press("Enter");
    await page.locator("dialog input:focus").waitFor();
    await page.keyboard.type("typed\n");
    await see(page.getByRole("table", { name: "Roles" }), "typed");
    expect(await focused()).toBe("Add a role");
    await world.api.call("auth/role/delete", { role: "typed" });
  });

  test("the palette runs commands and finds keys", async () => {
    const page = await world.open("#/members", as);
    await page.keyboard.press("Control+k");
    expect(await audit(page)).toEqual([]);
    await page.keyboard.type("go leas\n");
    await see(page.locator("h1"), "Leases");
    await page.keyboard.press("Control+k");
    await page.keyboard.type("/app/mot");
    await see(page, "Open /app/motd");
    await page.keyboard.press("Enter");
    await see(page, "Maintenance on Sunday");
  });
});

describe("without a log-in", () => {
  const world = useWorld();

  test("theme and large print outlast a reload, and letters can be switched off", async () => {
    const page = await world.open("#/watch", { colorScheme: "light" });
    const look = () =>
      page
        .locator("html")
        .evaluate((html) => [getComputedStyle(html).backgroundColor, getComputedStyle(html).fontSize]);
    expect(await look()).toEqual(["rgb(243, 245, 246)", "15px"]);
    await page.keyboard.press("?");
    await see(page, "Filter the events");
    await press(page, "Dark");
    await page.getByLabel("Large print").check();
    await page.getByLabel("Letters are commands").uncheck();
    expect(await audit(page)).toEqual([]);
    await page.reload();
    await see(page, "Watching");
    expect(await look()).toEqual(["rgb(16, 23, 29)", "20px"]);
    await page.keyboard.type("gl");
    expect(await page.evaluate(() => location.hash)).toBe("#/watch");
  });

  test("the line of an empty state, copied and run, ends it", async () => {
    const page = await world.open("#/watch?prefix=/it's+new/", {
      permissions: ["clipboard-read", "clipboard-write"],
    });
    await see(page, "Watching");
    await press(page, "Copy the command");
    await see(page, "Copied");
    const line = await page.evaluate(() => navigator.clipboard.readText());
    runLine(line);
    await see(page.getByRole("option"), "/it's new/hello");
  });

  test("wrong links say what is wrong", async () => {
    await see(await world.open("#/nowhere?%"), "No such page");
    await see(await world.open("#/leases?id=xyz"), "A lease id has up to 16 hexadecimal digits");
  });
});
