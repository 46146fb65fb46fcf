import { expect, test } from "vitest";
import { ordered, recycled, type Cell } from "./recycle.ts";

const before = ordered([], [3, 4, 5]);
/** For each cell its earlier place, and its row. */
const places = (cells: Cell[]) =>
  cells.map(({ key, index }) => `${before.findIndex((old) => old.key === key)}:${index}`).join(" ");

test.each([
  [[4, 5, 6], "0:6 1:4 2:5"],
  [[1, 2, 3], "0:3 1:1 2:2"],
  [[5, 6], "0:6 2:5"],
  [[4, 5, 6, 7], "0:6 1:4 2:5 -1:7"],
])("rows %j take the elements that are free", (rows, expected) => {
  expect(places(recycled(before, rows))).toBe(expected);
});

test("ordering keeps each row's element, and gives none to another row", () => {
  expect(places(ordered(recycled(before, [4, 5, 6]), [5, 6, 7]))).toBe("2:5 0:6 -1:7");
});
