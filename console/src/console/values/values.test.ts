// @vitest-environment node
// Tests of how values are recognized and edited.

import { gzipSync } from "node:zlib";
import { expect, test, vi } from "vitest";
import { fromArray, fromText } from "../api/bytes.ts";
import { call } from "../api/client.ts";
import { formOf } from "./editing.ts";
import { indent } from "./json.ts";
import { CBOR, present } from "./present.ts";

vi.mock("../api/client.ts");

test("JSON is indented like the standard does, but keeps every digit", () => {
  const object = { a: [1, {}, [], { 'b"{ ,:': "\\" }], c: null };
  expect(indent(JSON.stringify(object))).toBe(JSON.stringify(object, null, 2));
  expect(indent("[9007199254740993,1.0]")).toBe("[\n  9007199254740993,\n  1.0\n]");
});

test.each(["", '{"a":" b "}', '{ "a": 1 }\n', "a\r\nb", "\xff\\x00\0", fromText("\ufeffü")])(
  "%j survives the editor",
  (value) => {
    const form = formOf(value);
    expect(form.toBytes(form.toText(value))).toBe(value);
  },
);

test("prose is not taken for YAML or JSON", async () => {
  for (const text of ["note: call back", "42", "a: [\nb"]) expect((await present(text)).kind).toBe("Text");
});

test.each([
  [{ json: '{"kind":"Widget"}' }, "Kubernetes Widget"],
  [{}, "Binary"],
])("CBOR that the member decodes to %j is shown as %s", async (decoded, kind) => {
  vi.mocked(call).mockResolvedValue(decoded);
  const presented = await present(`${CBOR}\xa0`);
  expect([presented.kind, presented.problem]).toEqual([kind, undefined]);
});

test("gzip that is damaged or unpacks to too much stays binary, with the reason", async () => {
  const packed = fromArray(gzipSync(Buffer.alloc(9 * 1024 * 1024)));
  expect((await present(packed)).problem).toContain("more than 8 MiB");
  expect((await present(packed.slice(0, 30))).problem).toContain("damaged");
}, 60_000);
