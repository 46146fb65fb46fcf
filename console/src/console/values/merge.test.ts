// @vitest-environment node
// Tests of merges and of line ends.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MERGE_LINES_MAX } from "../limits.ts";
import { withEndsOf, withoutReturns } from "./line-ends.ts";
import { isCollision, merge, resolve, type Choice } from "./merge.ts";

/** Merges texts with a letter for each line, and writes a collision as (mine|theirs). */
function merged(...texts: [mine: string, base: string, theirs: string]): string {
  const { regions } = merge(...(texts.map((text) => [...text].join("\n")) as typeof texts));
  return regions
    .map((region) =>
      isCollision(region) ? `(${region.mine.join("")}|${region.theirs.join("")})` : region.join(""),
    )
    .join("");
}

test.each([
  ["Abc", "abc", "aBc", "ABc"],
  ["ABc", "abc", "aXC", "A(B|X)C"],
  ["ABc", "abc", "aBC", "ABC"],
  ["bc", "abc", "aBc", "Bc"],
  ["ac", "abc", "aBc", "a(|B)c"],
  ["aXbc", "abc", "aBc", "aXBc"],
  ["aXbc", "abc", "aYbc", "a(X|Y)bc"],
  ["AXbc", "abc", "aXbc", "(AX|aX)bc"],
])("mine %s and, from %s, theirs %s give %s", (mine, base, theirs, result) => {
  expect(merged(mine, base, theirs)).toBe(result);
});

/** For each line of a base what one side does with it. */
const edits = fc.array(fc.constantFrom("keep", "change", "delete", "append"), { minLength: 8, maxLength: 8 });
const BASE = [..."abcdefgh"];
const edited = (side: string, edits: string[]) =>
  BASE.flatMap(
    (line, at) => ({ change: side + line, delete: [], append: [line, side + line] })[edits[at]!] ?? line,
  );

test("whatever is chosen, no new line is lost outside a collision, and no dropped line returns", () => {
  fc.assert(
    fc.property(edits, edits, (own, other) => {
      const [mine, theirs] = [
        ["^", ...edited("m", own)],
        ["^", ...edited("t", other)],
      ];
      const { regions } = merge(mine.join("\n"), ["^", ...BASE].join("\n"), theirs.join("\n"));
      const all = (choice: Choice) =>
        resolve(
          regions,
          regions.filter(isCollision).map(() => choice),
        ).split("\n");
      const added = (lines: string[], side: string) =>
        lines.filter((line) => line.length > 1 && line[0] === side);
      expect(added(all("mine"), "m")).toEqual(added(mine, "m"));
      expect(added(all("theirs"), "t")).toEqual(added(theirs, "t"));
      for (const line of BASE) {
        if (!mine.includes(line)) expect(all("mine")).not.toContain(line);
        if (mine.includes(line) && theirs.includes(line))
          expect(all("both").filter((l) => l === line)).toHaveLength(1);
      }
    }),
    { numRuns: 2000 },
  );
});

test("changes of different lines never collide", () => {
  fc.assert(
    fc.property(fc.array(fc.constantFrom("", "m", "t"), { minLength: 1 }), (owners) => {
      const text = (...sides: string[]) =>
        owners.map((side, at) => (sides.includes(side) ? side : "") + at).join("\n");
      expect(resolve(merge(text("m"), text(), text("t")).regions, [])).toBe(text("m", "t"));
    }),
  );
});

test("a text that is too long is one collision, and says so", () => {
  const base = "\n".repeat(MERGE_LINES_MAX);
  const { regions, isWhole } = merge(`a${base}`, base, `${base}b`);
  expect([isWhole, resolve(regions, ["theirs"])]).toEqual([true, `${base}b`]);
});

test("any text keeps its bytes, and a changed line its end", () => {
  const lines = fc.array(fc.tuple(fc.constantFrom("", "\r."), fc.constantFrom("\n", "\r\n")), {
    minLength: 1,
  });
  fc.assert(
    fc.property(lines, fc.nat(), (lines, number) => {
      const text = (changed: number) =>
        lines.map(([line, end], at) => at + line + (at === changed ? "!" : "") + end).join("");
      for (const wanted of [text(-1), text(number % lines.length)])
        expect(withEndsOf(text(-1), withoutReturns(wanted))).toBe(wanted);
    }),
  );
});

test("a new line gets the end of the line before it", () => {
  expect(withEndsOf("a\r\nb", "a\nb\nc")).toBe("a\r\nb\r\nc");
  expect(withEndsOf("a\nb\r\nc\n", "0\na\n1\nb\n2\nc\n")).toBe("0\na\n1\nb\r\n2\r\nc\n");
});
