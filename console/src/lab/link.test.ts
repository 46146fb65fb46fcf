import { expect, test } from "vitest";
import { BadLink, FIRST, fromLink, toLink, type Place } from "./link.ts";
import type { Action } from "./trace.ts";

const actions: Action[] = [
  { at_ms: 1, do: "write", node: 1, key: "a.b~c&d=", value: "ü #%" },
  { at_ms: 1, do: "read", node: 2, key: "x", linearizable: true },
  { at_ms: 2, do: "read", node: 2, key: "x", linearizable: false },
  { at_ms: 3, do: "link", from: 1, to: 2, state: "lossy" },
  { at_ms: 4, do: "partition", groups: [[1], [2, 3]] },
  { at_ms: 5, do: "heal" },
  { at_ms: 6, do: "disk", node: 3, state: "hung" },
  { at_ms: 7, do: "transfer", to: 2 },
  { at_ms: 8, do: "add", node: 4, learner: true },
  { at_ms: 9, do: "add", node: 5, learner: false },
  ...(
    ["campaign", "crash", "stop", "restart", "pause", "resume", "promote", "remove", "compact"] as const
  ).map((word): Action => ({ at_ms: 10, do: word, node: 1 })),
];

test("a link gives back every action and everything else", () => {
  const place: Place = {
    at_us: 700_050,
    lesson: "split-brain",
    input: { members: 5, seed: 4294967295, start: "fresh", end_ms: 9000, actions },
  };
  expect(fromLink(toLink(place))).toEqual(place);
});

test("a run of the simulator is a link, with a seed too large for a number", () => {
  const world = { seed: "18446744073709551615", from: 5800, steps: 400 };
  const place = { at_us: 12_000, lesson: null, input: { ...FIRST, world } };
  expect(fromLink(toLink(place))).toEqual(place);
});

test("a moment has milliseconds, with or without decimals", () => {
  const moments = ["1200", "1200.5", "1200.05", "1.001"].map((at) => fromLink(`#at=${at}`)!.at_us);
  expect(moments).toEqual([1_200_000, 1_200_500, 1_200_050, 1001]);
});

test("a link to any microsecond, or to a moment within it, gives that microsecond", () => {
  for (let at_us = 4_100_000; at_us < 4_103_000; at_us += 0.75)
    expect(fromLink(toLink({ input: FIRST, at_us, lesson: null }))!.at_us).toBe(Math.floor(at_us));
});

test("no link is the beginning", () => {
  expect(fromLink("")).toBeNull();
  expect(fromLink("#")).toBeNull();
});

test.each([
  ["#n=8", "members? must be|n must be"],
  ["#n=-1", "must be a number"],
  ["#n=1e9", "must be a number"],
  ["#seed=4294967296", "must be a number"],
  ["#at=1.2345", "must be a number"],
  ["#what=1", "does not know"],
  ["#__proto__=1", "does not know"],
  ["#lesson=<img src=x>", "impossible name"],
  ["#world=abc", "must be a number"],
  ["#do=5.explode.1", "cannot do"],
  ["#do=5.constructor.1", "cannot do"],
  ["#do=5.crash.9", "must be a number"],
  ["#do=5.crash.1~4.crash.1", "order of time"],
  ["#do=5.write.1.%E0%A4%A.1", "damaged"],
  [`#do=5.write.1.x.${"y".repeat(65)}`, "longer than"],
  ["#do=5.link.1.2.gone", "none of"],
  ["#do=5.partition.12.9", "impossible way"],
  [`#do=${"1.heal~".repeat(1500)}1.heal`, "more than"],
  [`#do=${"x".repeat(800_000)}`, "too long"],
])("%.40s is refused with a reason", (link, reason) => {
  expect(() => fromLink(link)).toThrow(BadLink);
  expect(() => fromLink(link)).toThrow(new RegExp(reason));
});
