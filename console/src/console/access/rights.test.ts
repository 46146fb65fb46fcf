import { expect, test } from "vitest";
import { covering, describeKeys, EVERYTHING } from "./rights.ts";

const reads = (key: string, end = "") => ({ key, end, read: true, write: false });

test("neighbouring grants cover a range together, but not across a gap", () => {
  const grants = [reads("c", "e"), reads("a", "c"), reads("f", "\0")];
  expect(covering(grants, "read", "b", "e")).toEqual([grants[1], grants[0]]);
  expect(covering(grants, "read", "b", "g")).toEqual([]);
  expect(covering(grants, "read", "e")).toEqual([]);
  expect(covering(grants, "read", "\xff", "\0")).toEqual([grants[2]]);
  expect(covering(grants, "write", "b")).toEqual([]);
});

test("a grant for one key is none for its prefix", () => {
  expect(covering([reads("a")], "read", "a")).toHaveLength(1);
  expect(covering([reads("a")], "read", "a", "b")).toEqual([]);
});

test("each kind of range has its words", () => {
  expect(
    [EVERYTHING, reads("/a/", "/a0"), reads("a"), reads("a", "c"), reads("a", "\0")].map(describeKeys),
  ).toEqual(["all keys", "keys under /a/", "the key a", "keys from a to before c", "keys from a on"]);
});
