// Values as text to edit.
//
// Invariant: a text that was not edited turns into exactly the bytes that it came from.

import { fromText, parse, show, toText, type Bytes } from "../api/bytes.ts";
import { compact, indent, isJson } from "./json.ts";
import { printable } from "./present.ts";

export interface TextForm {
  language: "json" | "text";
  note: string;
  toText: (value: Bytes) => string;
  toBytes: (text: string) => Bytes;
}

const PLAIN: TextForm = { language: "text", note: "", toText: (value) => toText(value)!, toBytes: fromText };

const ESCAPED: TextForm = {
  language: "text",
  note: "This value is binary: \\xNN is one byte, and \\\\ a backslash. Protobuf and gzip break if their bytes are edited.",
  toText: show,
  toBytes: parse,
};

const ONE_LINE: TextForm = {
  language: "json",
  note: "It is saved on one line, as it was.",
  toText: (value) => indent(toText(value)!),
  toBytes: (text) => fromText(isJson(text) ? compact(text) : text),
};

/** The most readable form that loses nothing of any of these values. */
export function formOf(...values: Bytes[]): TextForm {
  const texts = values.map(printable);
  if (!texts.every((text) => text !== null)) return ESCAPED;
  if (!texts.every(isJson)) return PLAIN;
  return texts.every((text) => compact(text) === text) ? ONE_LINE : { ...PLAIN, language: "json" };
}
