import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { fromText, parse, prefixEnd, shellWord, show } from "./bytes.ts";

const odd = ["", "a b", "it's $HOME", "\\x41", "\xff\xc3", "\xed\xa0\x80", "a\nb", fromText("\ufeffgrüß 🙂")];

test("what is shown is parsed to the same bytes", () => {
  expect(odd.map(show).map(parse)).toEqual(odd);
});

test("text stays readable, and what is invisible becomes visible", () => {
  expect(show(fromText("grüß\u202e\0") + "\xff")).toBe("grüß\\xe2\\x80\\xae\\x00\\xff");
});

test("bash reads a word as the same bytes", () => {
  const printed = execFileSync("bash", ["-c", `printf '%s|' ${odd.map(shellWord).join(" ")}`]);
  expect(printed.toString("latin1")).toBe(`${odd.join("|")}|`);
});

test("the end of a prefix carries over, and is open after the last one", () => {
  expect(["/a/", "a\xff", "\xff", ""].map(prefixEnd)).toEqual(["/a0", "b", "\0", "\0"]);
});
