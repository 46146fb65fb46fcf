import { afterEach, expect, test, vi } from "vitest";
import { call, onRestoring, probe, stream } from "./client.ts";

vi.mock("../limits.ts", () => ({ PROBE_MS: 1 }));
afterEach(() => vi.unstubAllGlobals());

test("a member that accepts a probe and stays silent does not answer", async () => {
  vi.stubGlobal("fetch", async (_: string, { signal }: { signal: AbortSignal }) => {
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    throw signal.reason;
  });
  await expect(probe("maintenance/status")).rejects.toThrow("does not answer");
});

test("a stream joins lines across chunks, and ends with its error", async () => {
  const body = new ReadableStream({
    start(queue) {
      for (const chunk of ['{"result":1}\n{"res', 'ult":2}\n', '{"error":{"message":"no leader"}}'])
        queue.enqueue(new TextEncoder().encode(chunk));
      queue.close();
    },
  });
  vi.stubGlobal("fetch", async () => ({ ok: true, body }));
  const results = stream("watch", {});
  expect([(await results.next()).value, (await results.next()).value]).toEqual([1, 2]);
  await expect(results.next()).rejects.toThrow("no leader");
});

test("a call is repeated while the member restores, and its progress is shown until the end", async () => {
  const restoring = (percent: number) =>
    Response.json(
      { code: 14, message: `restoring revision 7 from the archive: ${percent} %` },
      { status: 503 },
    );
  const responses = [restoring(5), restoring(60), Response.json({ count: "1" })];
  vi.stubGlobal("fetch", async () => responses.shift());
  const shown: unknown[] = [];
  onRestoring((progress) => shown.push(progress));
  expect(await call("browse/read")).toEqual({ count: "1" });
  expect(shown).toEqual([{ revision: "7", percent: 5 }, { revision: "7", percent: 60 }, undefined]);
});
