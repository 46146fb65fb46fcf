// Line ends. The editor knows only "\n", and a text gets its own ends back when it is saved.

import { diffIndices } from "node-diff3";

export const withoutReturns = (text: string) => text.replaceAll("\r\n", "\n");

/** Gives each line of an edited text the end that it had. A new line gets that of the line before it. */
export function withEndsOf(original: string, edited: string): string {
  const ends = original.match(/\r?\n/g) ?? ["\n"];
  if (ends.every((end) => end === ends[0])) return edited.replaceAll("\n", ends[0]);
  const lines = edited.split("\n");
  // The differences are applied from the last to the first, so their offsets stay valid.
  let kept = [...ends, ends.at(-1)!];
  for (const { buffer1, buffer2Content } of diffIndices(original.split(/\r?\n/), lines).reverse()) {
    const [start, length] = buffer1;
    const added = buffer2Content.map((_, at) => kept[Math.max(0, start + Math.min(at, length - 1))]!);
    kept = kept.slice(0, start).concat(added, kept.slice(start + length));
  }
  return lines.map((line, at) => (at ? kept[at - 1] : "") + line).join("");
}
