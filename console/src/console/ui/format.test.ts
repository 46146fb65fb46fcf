// @vitest-environment node
// Tests of the formats against Intl.

import { expect, test } from "vitest";
import { clock, count } from "./format.ts";

test("numbers are grouped and rounded as by Intl, with every digit of 64 bits", () => {
  const twin = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
  for (const number of [
    0,
    0.04,
    1.25,
    999,
    999.96,
    1023.44,
    -123,
    -123_456,
    1e7,
    2 ** 53 - 1,
    2n ** 63n - 1n,
  ])
    expect(count(number)).toBe(twin.format(number));
  expect(count("9007199254740993")).toBe("9,007,199,254,740,993");
});

test("the time of day has 24 hours and seconds", () => {
  const twin = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
  for (const unixMs of [0, 1_700_000_000_000]) expect(clock(unixMs)).toBe(twin.format(unixMs));
});
