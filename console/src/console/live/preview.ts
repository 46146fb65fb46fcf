// The beginning of a value, for one line.

import { show, toText, type Bytes } from "../api/bytes.ts";
import { PREVIEW_BYTES_MAX } from "../limits.ts";
import { size } from "../ui/format.ts";
import { CBOR } from "../values/present.ts";

export function preview(value: Bytes): string {
  if (value.startsWith("k8s\0")) return `Kubernetes object, ${size(value.length)}`;
  if (value.startsWith(CBOR)) return `CBOR, ${size(value.length)}`;
  const isCut = value.length > PREVIEW_BYTES_MAX;
  // The cut may fall into the last character.
  const head = isCut ? value.slice(0, PREVIEW_BYTES_MAX).replace(/[\xc0-\xff][\x80-\xbf]*$/, "") : value;
  if (toText(head) === null) return `binary, ${size(value.length)}`;
  return show(head.replace(/[ \t\r\n]+/g, " ")) + (isCut ? "…" : "");
}
