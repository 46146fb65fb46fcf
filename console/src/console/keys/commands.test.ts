// Printed lines, run by a real shell.

import { execFileSync } from "node:child_process";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { fromText } from "../api/bytes.ts";
import { commandFor, waitingCommand } from "./commands.ts";

const piece = fc.oneof(
  fc.nat(255).map((byte) => String.fromCharCode(byte)),
  fc.constantFrom(..."\0\n\\'\"$`!~*-= x0", "\\x00", "$(id)"),
  fc.string({ unit: "binary", minLength: 1, maxLength: 1 }).map(fromText),
);
const anyKey = fc.string({ unit: piece, maxLength: 8 });

test("a program gets exactly the key of a line, and only a zero byte has no line", () => {
  fc.assert(
    fc.property(fc.array(anyKey, { minLength: 20, maxLength: 20 }), (keys) => {
      const lines = keys.map((key) => commandFor("del", key));
      expect(lines.map(Boolean)).toEqual(keys.map((key) => !key.includes("\0")));
      // Unlike the builtin, the program printf gets its arguments as etcdctl does.
      const script = ["etcdctl() { shift 2; env printf '%s\\0' \"$@\"; }", ...lines].join("\n");
      const printed = execFileSync("bash", { input: script }).toString("latin1").split("\0").slice(0, -1);
      const wanted = keys
        .filter((_, at) => lines[at])
        .flatMap((key) => (key.startsWith("-") ? ["--", key] : key));
      expect(printed).toEqual(wanted);
    }),
    { numRuns: 25 },
  );
});

test("a key is never put where watch and lock expect a program", () => {
  expect(waitingCommand("watch --prefix", "/bin/")).toMatch(/ watch --prefix \/bin\/$/);
  expect(waitingCommand("lock", "-x")).toBeUndefined();
});
