// @vitest-environment node
// Tests of how a restore is split into transactions.

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { call } from "../api/client.ts";
import { partLength, partsOf } from "./plan.ts";

vi.mock("../api/client.ts");

const limits = { txnOpsMax: 8, requestBytesMax: 4096 };
const step = (key: string, value = "") => ({ key, value, seen: "0", hadLease: false, hasLease: false });

test.each([
  ["100000", 16],
  ["100001", 8],
])("among %s keys, a transaction has %i steps", async (count, length) => {
  vi.mocked(call).mockResolvedValue({ count });
  const steps = [..."abcdefghi"].map((key) => step(key));
  expect(await partLength(steps, limits, new AbortController().signal)).toBe(length);
});

test("parts have all steps in order, and each fits a request", () => {
  const sizes = fc.array(fc.nat(2000), { maxLength: 60, size: "max" });
  fc.assert(
    fc.property(sizes, (sizes) => {
      const steps = sizes.map((size, at) => step(String(at), "x".repeat(size)));
      const parts = partsOf(steps, 16, limits);
      expect(parts.flat()).toEqual(steps);
      for (const part of parts) {
        expect(part.length).toBeLessThanOrEqual(16);
        expect(part.map(({ key, value }) => key + key + value).join("").length).toBeLessThan(4096);
      }
    }),
  );
});
