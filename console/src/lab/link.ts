// Encodes the whole lab as a link, and decodes it:
// "#n=3&seed=7&at=1200.25&lesson=split&do=500.write.1.x.2~900.heal". A run of the random simulator is
// "#world=SEED", optionally with "from" and "steps". Times are milliseconds; "at" has up to three
// decimals, since events are microseconds apart. Links come from untrusted sources, so every value is
// validated here.

import type { Action, Deed, Input, World } from "./trace.ts";

export interface Place {
  input: Input;
  at_us: number;
  lesson: string | null;
}

export const FIRST: Input = { members: 3, seed: 1, start: "healthy", end_ms: 6000, actions: [] };
const MEMBERS_MAX = 7;
/** Every input that the server accepts must fit: 1,000 actions, or 256 KiB with each byte escaped. */
const ACTIONS_MAX = 1000;
const LENGTH_MAX = 3 * 256 * 1024;
const TIME_MAX_MS = 3_600_000;
const TEXT_MAX = 64;

const FIELDS = ["n", "seed", "at", "end", "fresh", "lesson", "do", "world", "from", "steps"];

type NumberOf = (name: string, least: number, most: number, otherwise: number) => number;

export class BadLink extends Error {}

export function toLink({ input, at_us, lesson }: Place): string {
  // Rounding up could pass an event.
  const at = `at=${Math.floor(at_us) / 1000}`;
  if (input.world) return worldLink(input.world, at);
  const parts = [`n=${input.members}`, `seed=${input.seed}`, at, `end=${input.end_ms}`];
  if (input.start === "fresh") parts.push("fresh=1");
  if (lesson) parts.push(`lesson=${lesson}`);
  if (input.actions.length > 0) parts.push(`do=${input.actions.map(actionText).join("~")}`);
  return `#${parts.join("&")}`;
}

export function fromLink(hash: string): Place | null {
  const text = hash.replace(/^#/, "");
  if (text === "") return null;
  if (text.length > LENGTH_MAX) throw new BadLink("it is too long");
  const fields = new Map<string, string>();
  for (const part of text.split("&")) {
    const [name = "", value = ""] = part.split("=", 2);
    if (!FIELDS.includes(name)) {
      throw new BadLink(`it has a part that the lab does not know: ${shown(name)}`);
    }
    fields.set(name, value);
  }
  const number: NumberOf = (name, least, most, otherwise) =>
    fields.has(name) ? whole(fields.get(name)!, name, least, most) : otherwise;
  const at_us = momentFrom(fields.get("at") ?? "0");
  const world = worldFrom(fields, number);
  if (world) return { at_us, lesson: null, input: { ...FIRST, world } };
  const lesson = fields.get("lesson") ?? null;
  if (lesson !== null && !/^[a-z-]{1,40}$/.test(lesson))
    throw new BadLink("its lesson has an impossible name");
  return {
    at_us,
    lesson,
    input: {
      members: number("n", 1, MEMBERS_MAX, FIRST.members),
      seed: number("seed", 0, 2 ** 32 - 1, FIRST.seed),
      start: fields.get("fresh") === "1" ? "fresh" : "healthy",
      end_ms: Math.max(number("end", 1, TIME_MAX_MS, FIRST.end_ms), Math.ceil(at_us / 1000)),
      actions: actionsFrom(fields.get("do") ?? ""),
    },
  };
}

function momentFrom(text: string): number {
  const [, ms = text, decimals = ""] = /^(\d+)\.(\d{1,3})$/.exec(text) ?? [];
  return whole(ms, "moment", 0, TIME_MAX_MS) * 1000 + Number(decimals.padEnd(3, "0"));
}

function worldLink({ seed, from, steps }: World, at: string): string {
  const parts = [`world=${seed}`, at];
  if (from !== undefined) parts.push(`from=${from}`);
  if (steps !== undefined) parts.push(`steps=${steps}`);
  return `#${parts.join("&")}`;
}

function worldFrom(fields: Map<string, string>, number: NumberOf): World | null {
  const seed = fields.get("world");
  if (seed === undefined) return null;
  if (!/^\d{1,20}$/.test(seed)) throw new BadLink("the seed of its simulation must be a number");
  const world: World = { seed };
  if (fields.has("from")) world.from = number("from", 0, 1e9, 0);
  if (fields.has("steps")) world.steps = number("steps", 1, 1e9, 1);
  return world;
}

function actionText(action: Action): string {
  return [action.at_ms, ...words(action)].join(".");
}

function words(deed: Deed): (string | number)[] {
  switch (deed.do) {
    case "write":
      return ["write", deed.node, escaped(deed.key), escaped(deed.value)];
    case "read":
      return [deed.linearizable ? "read" : "peek", deed.node, escaped(deed.key)];
    case "link":
      return ["link", deed.from, deed.to, deed.state];
    case "partition":
      return ["partition", ...deed.groups.map((group) => group.join(""))];
    case "heal":
      return ["heal"];
    case "disk":
      return ["disk", deed.node, deed.state];
    case "transfer":
      return ["transfer", deed.to];
    case "add":
      return [deed.learner ? "learner" : "add", deed.node];
    default:
      return [deed.do, deed.node];
  }
}

function actionsFrom(text: string): Action[] {
  if (text === "") return [];
  const pieces = text.split("~");
  if (pieces.length > ACTIONS_MAX) throw new BadLink(`it has more than ${ACTIONS_MAX} actions`);
  let last = 0;
  return pieces.map((piece) => {
    const [at = "", word = "", ...rest] = piece.split(".");
    const at_ms = whole(at, "time", 0, TIME_MAX_MS);
    if (at_ms < last) throw new BadLink("its actions are not in the order of time");
    last = at_ms;
    return { at_ms, ...deedFrom(word, rest) };
  });
}

function deedFrom(word: string, rest: string[]): Deed {
  const member = (place: number) => whole(rest[place] ?? "", "member", 1, MEMBERS_MAX);
  switch (word) {
    case "write":
      return { do: "write", node: member(0), key: plain(rest[1]), value: plain(rest[2]) };
    case "read":
    case "peek":
      return { do: "read", node: member(0), key: plain(rest[1]), linearizable: word === "read" };
    case "link":
      return {
        do: "link",
        from: member(0),
        to: member(1),
        state: oneOf(rest[2], ["up", "cut", "slow", "lossy"]),
      };
    case "partition":
      return { do: "partition", groups: rest.map((_, place) => groupFrom(rest[place]!)) };
    case "heal":
      return { do: "heal" };
    case "disk":
      return { do: "disk", node: member(0), state: oneOf(rest[1], ["ok", "slow", "hung"]) };
    case "transfer":
      return { do: "transfer", to: member(0) };
    case "learner":
    case "add":
      return { do: "add", node: member(0), learner: word === "learner" };
    case "campaign":
    case "crash":
    case "stop":
    case "restart":
    case "pause":
    case "resume":
    case "promote":
    case "remove":
    case "compact":
      return { do: word, node: member(0) };
    default:
      throw new BadLink(`it asks for something that the lab cannot do: ${shown(word)}`);
  }
}

function groupFrom(text: string): number[] {
  if (!/^[1-7]{1,7}$/.test(text)) throw new BadLink("it splits the network in an impossible way");
  return [...text].map(Number);
}

function oneOf<T extends string>(text: string | undefined, known: readonly T[]): T {
  const found = known.find((name) => name === text);
  if (!found) throw new BadLink(`${shown(text ?? "nothing")} is none of ${known.join(", ")}`);
  return found;
}

function whole(text: string, name: string, least: number, most: number): number {
  const value = /^\d{1,10}$/.test(text) ? Number(text) : NaN;
  if (!(value >= least && value <= most)) {
    throw new BadLink(`its ${name} must be a number from ${least} to ${most}, not ${shown(text)}`);
  }
  return value;
}

function escaped(text: string): string {
  return encodeURIComponent(text).replace(/[.~]/g, (sign) => (sign === "." ? "%2E" : "%7E"));
}

function plain(text = ""): string {
  let value;
  try {
    value = decodeURIComponent(text);
  } catch {
    throw new BadLink("a key or value in it is damaged");
  }
  if (value.length > TEXT_MAX)
    throw new BadLink(`a key or value in it is longer than ${TEXT_MAX} characters`);
  return value;
}

function shown(text: string): string {
  return `“${text.slice(0, 20)}${text.length > 20 ? "…" : ""}”`;
}
