// Keys and values, which are bytes, and their forms on the wire, on the screen and in a shell.

/** Bytes as a string with one character for each, so that they compare and sort as in the store. */
export type Bytes = string;

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Arguments of one call of `String.fromCharCode`, which must fit on the stack. */
const CHUNK = 8192;
/** A backslash, what looks like one UTF-8 sequence, or any other byte that is not printable ASCII. */
const UNUSUAL = /\\|[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]/g;

export const fromWire = (base64 = ""): Bytes => atob(base64);
export const toWire = (bytes: Bytes): string => btoa(bytes);
export const fromText = (text: string): Bytes => fromArray(new TextEncoder().encode(text));

/** The text that the bytes encode, or null if they are not UTF-8. */
export function toText(bytes: Bytes): string | null {
  try {
    return utf8.decode(toArray(bytes));
  } catch {
    return null;
  }
}

export function toArray(bytes: Bytes): Uint8Array<ArrayBuffer> {
  const array = new Uint8Array(bytes.length);
  for (let at = 0; at < bytes.length; at++) array[at] = bytes.charCodeAt(at);
  return array;
}

export function fromArray(array: Uint8Array): Bytes {
  let bytes = "";
  for (let at = 0; at < array.length; at += CHUNK)
    bytes += String.fromCharCode(...array.subarray(at, at + CHUNK));
  return bytes;
}

/** Bytes as one line of text, with `\xNN` for what is invisible or not UTF-8. `parse` reverses it. */
export function show(bytes: Bytes): string {
  return bytes.replace(UNUSUAL, (found) => {
    if (found === "\\") return "\\\\";
    const text = toText(found);
    if (text !== null && !/[\p{C}\p{Z}]/u.test(text)) return text;
    return [...found].map((byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");
  });
}

export function parse(text: string): Bytes {
  return fromText(text).replace(/\\(?:\\|x([0-9a-fA-F]{2}))/g, (_, hex?: string) =>
    hex ? String.fromCharCode(parseInt(hex, 16)) : "\\",
  );
}

/** The first key after all that have this prefix, or "\0", which as an end means that there is none. */
export function prefixEnd(prefix: Bytes): Bytes {
  const kept = prefix.replace(/\xff+$/, "");
  return kept ? kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1) : "\0";
}

/** The fields of a request for all keys with this prefix. */
export function prefixRange(prefix: Bytes): { key: string; range_end: string } {
  return { key: toWire(prefix || "\0"), range_end: toWire(prefixEnd(prefix)) };
}

/** Bytes as one argument for bash or zsh. A program gets it only up to a zero byte. */
export function shellWord(bytes: Bytes): string {
  if (/^[\w/.:,@%+-]+$/.test(bytes)) return bytes;
  const text = show(bytes);
  return /['\\]/.test(text) ? `$'${text.replaceAll("'", "\\x27")}'` : `'${text}'`;
}
