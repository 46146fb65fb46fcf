// The three-way merge of two edits of a text, by lines.
//
// Invariant: a change of either side is in the result, or in a collision. Unlike in diff3 alone,
// changes of neighbouring lines do not collide.

import { diff3Merge, diffIndices } from "node-diff3";
import { COLLISIONS_MAX, MERGE_LINES_MAX } from "../limits.ts";

export type Side = "mine" | "theirs";
export type Collision = Record<Side, string[]>;
export type Choice = Side | "both";
/** Lines that are merged, or a collision. */
export type Region = string[] | Collision;

/** The lines of the base from `start` to before `end`, and what one side has in their place. */
interface Hunk {
  side: Side;
  start: number;
  end: number;
  lines: string[];
}

export const isCollision = (region: Region): region is Collision => !Array.isArray(region);

/** With `isWhole`, there was too much to merge by lines, and the two texts are one collision. */
export function merge(mine: string, base: string, theirs: string): { regions: Region[]; isWhole: boolean } {
  const lines = [mine.split("\n"), base.split("\n"), theirs.split("\n")] as const;
  if (base === theirs || base === mine) return { regions: [lines[base === mine ? 2 : 0]], isWhole: false };
  const whole = { regions: [{ mine: lines[0], theirs: lines[2] }], isWhole: true };
  if (lines.some(({ length }) => length > MERGE_LINES_MAX)) return whole;
  const regions = diff3Merge(...lines).flatMap(({ ok, conflict }) =>
    ok ? [ok] : narrow(conflict.o, { mine: conflict.a, theirs: conflict.b }),
  );
  return regions.filter(isCollision).length > COLLISIONS_MAX ? whole : { regions, isWhole: false };
}

/** The text of a merge, with a choice for each collision in their order. */
export function resolve(regions: Region[], choices: Choice[]): string {
  const left = [...choices];
  const chosen = ({ mine, theirs }: Collision) =>
    ({ mine, theirs, both: theirs.concat(mine) })[left.shift()!];
  return regions.flatMap((region) => (isCollision(region) ? chosen(region) : region)).join("\n");
}

/** Splits a conflict of diff3, which joins all changes that touch, into those that do and do not overlap. */
function narrow(base: string[], sides: Collision): Region[] {
  const hunks = [...hunksOf(base, sides, "mine"), ...hunksOf(base, sides, "theirs")];
  const groups: Hunk[][] = [];
  for (const hunk of hunks.sort((a, b) => a.start - b.start || a.end - b.end)) {
    if (groups.at(-1)?.some((earlier) => overlap(earlier, hunk))) groups.at(-1)!.push(hunk);
    else groups.push([hunk]);
  }
  const regions: Region[] = [];
  let done = 0;
  for (const group of groups) {
    const [start, end] = [group[0]!.start, Math.max(...group.map(({ end }) => end))];
    const [mine, theirs] = [apply(base, start, end, group, "mine"), apply(base, start, end, group, "theirs")];
    const isAgreed = mine.length === theirs.length && mine.every((line, at) => line === theirs[at]);
    regions.push(
      base.slice(done, start),
      group.length === 1 ? group[0]!.lines : isAgreed ? mine : { mine, theirs },
    );
    done = end;
  }
  return [...regions, base.slice(done)];
}

/** Lines that are replaced by as many others are a hunk each. */
function hunksOf(base: string[], sides: Collision, side: Side): Hunk[] {
  return diffIndices(base, sides[side]).flatMap(({ buffer1: [start, length], buffer2Content: lines }) =>
    lines.length === length
      ? lines.map((line, at) => ({ side, start: start + at, end: start + at + 1, lines: [line] }))
      : { side, start, end: start + length, lines },
  );
}

/** Hunks that only touch overlap if both add lines, which may be the same ones. */
function overlap(earlier: Hunk, later: Hunk): boolean {
  const adds = ({ start, end, lines }: Hunk) => lines.length > end - start;
  return later.start < earlier.end || (later.start === earlier.end && adds(earlier) && adds(later));
}

/** Some lines of the base, with the hunks of one side. */
function apply(base: string[], start: number, end: number, hunks: Hunk[], side: Side): string[] {
  const own = hunks.filter((hunk) => hunk.side === side);
  const changed = own.flatMap((hunk, at) =>
    base.slice(own[at - 1]?.end ?? start, hunk.start).concat(hunk.lines),
  );
  return changed.concat(base.slice(own.at(-1)?.end ?? start, end));
}
