// Odd links, keys and errors are shown as what they are.

import { expect, onTestFinished, test } from "vitest";
import { hexId } from "../../src/console/ui/format.ts";
import { editor, options, seeRows, useWriter } from "./browsing.ts";
import { audit, press, see } from "./harness.ts";

const { world, newPrefix, open } = useWriter(false);

async function grant(): Promise<string> {
  const ID = await world.api.grant(600);
  onTestFinished(async () => void (await world.api.call("lease/revoke", { ID })));
  return ID;
}

test.each([
  ["keys?rev=abc", "The revision in this link is not a whole number"],
  ["search?q=a&rev=99999999999999999999", "The revision in this link is not a whole number"],
  ["changes?from=1.5", "The revision in this link is not a whole number"],
  ["leases?id=ffffffffffffffff", "is at most 7fffffffffffffff"],
  ["activity?depth=-1", "Busiest prefixes"],
])("the link %s shows: %s", async (link, text) => see(await world.open(`#/${link}`), text));

test("a read that timed out does not speak of a change", async () => {
  const page = await open("#/keys?key=/app/motd");
  const json = { code: 14, message: "etcdserver: request timed out" };
  await page.route("**/kv/range", (route) => route.fulfill({ status: 503, json }));
  await see(page.getByRole("alert"), "Request timed out");
  expect(await page.getByRole("alert").innerText()).not.toContain("change");
});

test("a key is found as the tree shows it, and a value as it stands", async () => {
  const prefix = newPrefix();
  await world.api.put(Buffer.from(`${prefix}bin\xff\xfe`, "latin1"), "");
  await world.api.put(`${prefix}binÿþ`, "");
  await world.api.put(`${prefix}text`, String.raw`say bin\xff\xfe`);
  const page = await open(`#/search?prefix=${prefix}&q=bin\\xff\\xfe`);
  await seeRows(page, "Matches", [`${prefix}bin\\xff\\xfe`, `${prefix}text say bin\\xff\\xfe`]);
  await page.getByLabel("Pattern").fill(String.raw`n\xff[\x80-\xfe]$`);
  await press(page, "Regular expression");
  await seeRows(page, "Matches", [`${prefix}bin\\xff\\xfe`]);
});

test("registered services are not called an election, and long names of locks are whole", async () => {
  const [prefix, lease] = [newPrefix(), await grant()];
  await world.api.put(`${prefix}web/${hexId(lease)}`, "10.0.0.1:80", lease);
  for (const end of ["a", "b"])
    await world.api.put(`${prefix}${"long".repeat(40)}-${end}/${hexId(lease)}`, "", lease);
  const page = await open(`#/locks?prefix=${prefix}`);
  const card = page.locator("section", { hasText: "10.0.0.1:80" });
  expect
    .soft(await card.locator(".row, table").allInnerTexts().then(String))
    .not.toMatch(/election|leads|wait/);
  await see(card, "Registered services and elections both look like this");
  const isCut = await page
    .locator("section h2")
    .evaluateAll((all) => all.map((name) => name.scrollWidth > name.clientWidth));
  expect(isCut).toEqual([false, false, false]);
});

test("a key of 5,000 characters leaves its value in view", async () => {
  const key = newPrefix().padEnd(5000, "k");
  await world.api.put(key, "the value");
  const page = await open(`#/keys?key=${key}`, { viewport: { width: 1366, height: 650 } });
  const bottomOf = async (name: string) => {
    const { y, height } = (await editor(page, name).getByText("the value").boundingBox())!;
    return y + height;
  };
  expect(await bottomOf("Value")).toBeLessThan(650);
  expect(await audit(page)).toEqual([]);
  await press(page, "Edit");
  expect(await bottomOf("New value")).toBeLessThan(650);
});

test("a watch keeps its events and its pause while a key is looked at, and misses none", async () => {
  const prefix = newPrefix();
  const page = await open(`#/watch?prefix=${prefix}`);
  await see(page, "Watching");
  await world.api.put(`${prefix}seen`, "");
  await options(page, "Events").click();
  await world.api.put(`${prefix}paused`, "");
  await see(page, "1 waiting");
  await page.getByRole("link", { name: `${prefix}seen` }).click();
  await see(page, "Version 1");
  await world.api.put(`${prefix}away`, "");
  await page.goBack();
  await see(page, "2 waiting");
  await press(page, "Resume");
  await seeRows(page, "Events", ["away", "paused", "seen"]);
});
