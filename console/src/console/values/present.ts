// Recognizes what a value is, and turns it into text for people.

import { fromArray, toArray, toText, toWire, type Bytes } from "../api/bytes.ts";
import { call } from "../api/client.ts";
import { explain, isAbort } from "../api/errors.ts";
import { UNPACKED_BYTES_MAX, YAML_CHARS_MAX } from "../limits.ts";
import type { Options } from "../ui/editor.ts";
import { size } from "../ui/format.ts";
import { indent, isJson } from "./json.ts";

export interface Presented {
  /** What the value is, such as "JSON". */
  kind: string;
  text: string;
  language: Options["language"];
  /** Why it is not shown as what it seems to be. */
  problem?: string;
}

const GZIP = "\x1f\x8b";
/** The tag with which CBOR describes itself. Kubernetes stores custom resources so, but others use it too. */
export const CBOR = "\xd9\xd9\xf7";
const KUBERNETES = ["k8s\0", "k8s:enc:", CBOR];
const HEX_LINE_BYTES = 16;

export async function present(value: Bytes, signal?: AbortSignal): Promise<Presented> {
  try {
    if (!value.startsWith(GZIP)) return await presentPlain(value, signal);
    const inner = await presentPlain(await gunzip(value), signal);
    return { ...inner, kind: `${inner.kind} in gzip` };
  } catch (error) {
    if (isAbort(error)) throw error;
    return { ...hex(value), problem: explain(error).cause };
  }
}

/** The text of a value, or null if it has bytes that are none. */
export function printable(value: Bytes): string | null {
  const text = toText(value);
  return text === null || /[^\P{Cc}\t\n\r]/u.test(text) ? null : text;
}

export function hex(value: Bytes): Presented {
  const lines = [];
  for (let at = 0; at < value.length; at += HEX_LINE_BYTES) {
    const bytes = value.slice(at, at + HEX_LINE_BYTES);
    const digits = [...bytes].map(
      (byte, n) => byte.charCodeAt(0).toString(16).padStart(2, "0") + " ".repeat(n % 2),
    );
    const offset = at.toString(16).padStart(6, "0");
    lines.push(`${offset}: ${digits.join("").padEnd(HEX_LINE_BYTES * 2.5)} ${bytes.replace(/[^ -~]/g, ".")}`);
  }
  return { kind: "Binary", text: lines.join("\n"), language: "text" };
}

async function presentPlain(value: Bytes, signal?: AbortSignal): Promise<Presented> {
  if (KUBERNETES.some((magic) => value.startsWith(magic))) return kubernetes(value, signal);
  const text = printable(value);
  if (text === null) return hex(value);
  if (isJson(text)) return { kind: "JSON", text: indent(text), language: "json" };
  if (await isYaml(text)) return { kind: "YAML", text, language: "yaml" };
  return { kind: text ? "Text" : "Empty", text, language: "text" };
}

async function kubernetes(value: Bytes, signal?: AbortSignal): Promise<Presented> {
  const decoded = call<{ json?: string }>("browse/decode", { value: toWire(value) }, signal);
  const [{ json }, yaml] = await Promise.all([decoded, import("yaml")]);
  if (!json) return hex(value);
  const object = yaml.parse(json, { intAsBigInt: true });
  // kubectl reads YAML 1.1, in which a word such as "on" needs quotes.
  const text = yaml.stringify(object, { version: "1.1", lineWidth: 0 });
  return { kind: `Kubernetes ${object.kind}`, text, language: "yaml" };
}

/** Nearly any text is a scalar of YAML, so only maps and lists count. */
async function isYaml(text: string): Promise<boolean> {
  if (text.length > YAML_CHARS_MAX || !text.includes("\n") || !/^(-|\S+:)\s/m.test(text)) return false;
  const { parseAllDocuments, isCollection } = await import("yaml");
  return [...parseAllDocuments(text)].every(
    ({ errors, contents }) => !errors.length && isCollection(contents),
  );
}

async function gunzip(packed: Bytes): Promise<Bytes> {
  // A decompressor unpacks all of a piece before the limit can be checked, so the pieces are small.
  const pieces = packed.matchAll(/[^]{1,4096}/g);
  const source = new ReadableStream<BufferSource>({
    pull(queue) {
      const { done, value } = pieces.next();
      if (done) queue.close();
      else queue.enqueue(toArray(value[0]));
    },
  });
  const reader = source.pipeThrough(new DecompressionStream("gzip")).getReader();
  for (let unpacked = ""; unpacked.length <= UNPACKED_BYTES_MAX;) {
    const { done, value } = await reader.read().catch(() => {
      throw new Error("It begins like gzip, but is damaged or cut off.");
    });
    if (done) return unpacked;
    unpacked += fromArray(value);
  }
  await reader.cancel();
  throw new Error(`It unpacks to more than ${size(UNPACKED_BYTES_MAX)}. Download it, and use gunzip.`);
}
