// @vitest-environment node
// Tests of the guards of a restore.

import { expect, test, vi } from "vitest";
import { call } from "../api/client.ts";
import { run } from "./plan.ts";

vi.mock("../api/client.ts");

test("a restore whose guards would compare very many keys is not sent", async () => {
  vi.mocked(call).mockResolvedValue({ responses: Array(3).fill({ response_range: { count: "40000" } }) });
  const steps = [..."abcdefghi"].map((key) => ({ key, value: "", seen: "0" }));
  const limits = { txnOpsMax: 8, requestBytesMax: 1024 };
  await expect(run({ steps, revision: "5" }, limits)).rejects.toThrow("among 120,000 others");
  expect(call).toHaveBeenCalledOnce();
});
