// The past from the archive, the age of the backup, and a stand-by.

import { join } from "node:path";
import { expect, test } from "vitest";
import { localTime, type Timeline } from "../../src/console/time/timeline.ts";
import { Api, base64, eventually } from "./api.ts";
import { deleteAll, editor, item, seeDifference, seeRows, valuesUnder } from "./browsing.ts";
import { freeUrls } from "./cluster.ts";
import { allowChanges, audit, press, see, submit, useWorld } from "./harness.ts";

const world = useWorld({ own: 1, flags: ["--backup-url=archive"] });

/** Waits until the archive has a second that begins with a revision, and returns it. */
const secondOf = (revision: string) =>
  eventually(async () => {
    const { moments } = await world.api.call<Timeline>("browse/timeline");
    const { unix_s } = moments!.find((moment) => Number(moment.revision) >= Number(revision))!;
    const { found } = await world.api.call<Timeline>("browse/timeline", { unix_s });
    expect(found!.revision).toBe(revision);
    return Number(unix_s);
  });

test("after a compaction and a restart, a time is browsed, searched and returned to", async () => {
  const { api, cluster } = world;
  await eventually(async () => expect((await api.call<Timeline>("browse/timeline")).archived).toBeDefined());
  await api.put("app/a", "old a");
  const then = await api.put("app/b", "old b");
  const second = await secondOf(then);
  await api.put("app/a", "new a");
  await deleteAll(api, "app/b");
  await api.put("app/c", "new c");
  await api.call("kv/compaction", { revision: await api.put("other", "") });
  await cluster.kill("m1");
  cluster.restart("m1");
  await eventually(async () => expect((await api.call<Timeline>("browse/timeline")).archived).toBeDefined());

  const page = await world.open("#/keys?prefix=app/");
  await press(page, "As of now");
  await page.getByLabel("Time").fill("2001-01-01T00:00");
  await see(page, "2001-01-01 00:00:00 is before the beginning of the archive");
  // This archive is restored at once, so the member's answer for a large one is made up.
  const message = `restoring revision ${then} from the archive: 35 %`;
  let finish = () => {};
  const restored = new Promise<void>((resolve) => (finish = resolve));
  let calls = 0;
  await page.route("**/browse/children", (route) =>
    calls++
      ? restored.then(() => route.fallback())
      : route.fulfill({ status: 503, json: { code: 14, message } }),
  );
  await submit(page, "Show", {
    Time: localTime(second * 1000)
      .replace(" ", "T")
      .replace(/:00$/, ""),
  });
  await see(page.getByRole("region", { name: "Archive" }), "35 %");
  finish();
  await see(page, `2 keys at revision ${then}`);
  await item(page, "b").click();
  await see(editor(page, "Value"), "old b");
  await press(page, "History");
  await seeRows(page, "Revisions", [`${then} created`]);

  await page.goto(`${api.url}/console/#/search?q=old&rev=${then}`);
  await seeRows(page, "Matches", ["app/a", "app/b"]);

  await page.goto(`${api.url}/console/#/changes?prefix=app/&from=${then}`);
  await seeRows(page, "Differences", ["changed app/a", "deleted app/b", "created app/c"]);
  await seeDifference(page, "old a", "new a");
  expect(await audit(page)).toEqual([]);
  await allowChanges(page);
  await press(page, "Undo these changes");
  await seeRows(page, "What will happen", ["Bring back app/b", "Overwrite app/a", "Leave out app/c"]);
  await api.put("app/a", "quicker");
  await submit(page, "Restore");
  await see(page, "Nothing was restored");
  await seeRows(page, "What will happen", ["Leave out app/a", "Bring back app/b", "Leave out app/c"]);
  await submit(page, "Restore");
  await see(page, "Restored 1 key");
  expect(await valuesUnder(api, "app/")).toEqual(["quicker", "old b", "new c"]);

  await page.goto(`${api.url}/console/#/members`);
  await see(page, /The newest second that can be restored is \d+ s old/);
});

test("a stand-by says what it is, and shows changes", async () => {
  const from = await world.api.put("key", "one");
  await world.api.put("key", "two");
  const [url, peer] = (await freeUrls(2)) as [string, string];
  world.cluster.add("far", url, [
    "--name=far",
    `--standby-url=${join(world.cluster.folder, "archive")}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ]);
  const [primary, far] = [world.api, new Api(url)];
  await eventually(() =>
    far.call("kv/range", { key: base64("key"), revision: Number(from) + 1, serializable: true }),
  );
  world.api = far;
  const page = await world.open(`#/changes?from=${from}`).finally(() => (world.api = primary));
  await see(page, /This is a stand-by, \d+ s behind/);
  await seeDifference(page, "one", "two");
  await page.goto(`${url}/console/#/members`);
  await see(page, `tenet backup promote --endpoints=${url}`);
  expect(await audit(page)).toEqual([]);
});
