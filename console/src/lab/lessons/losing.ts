// The lessons about members and links that fail.

import { ids, leaderOf } from "../quorum.ts";
import type { State } from "../trace.ts";
import {
  ableLeader,
  entry,
  isBack,
  isUp,
  lastIndex,
  leaders,
  loner,
  newOps,
  newWrites,
  sameDown,
  sameLoner,
  settled,
  side,
} from "./facts.ts";
import type { Lesson } from "./lesson.ts";
import { cutTheLeaderOff, HEAL, offerLoss, offerStart, offerWrite, stopAFollower, write } from "./steps.ts";

export const whoCanWrite: Lesson = {
  id: "who-can-write",
  title: "Cut the leader’s links. Who can still write?",
  before:
    "Three servers keep the same data. Node 1 leads: every write goes through it, and it passes them on to the others.",
  input: {},
  steps: [
    {
      task: "Cut the leader off from the others.",
      hint: "The button does it. Or select a link in the picture and cut it, one after the other.",
      ...cutTheLeaderOff,
    },
    {
      task: "Try to write through it.",
      hint: "Write through the member that is cut off. Time stands still until you do, or press play.",
      fleeting: true,
      needs: sameLoner,
      offer: (now) => offerWrite(loner(now), "x", "old"),
      done: (now, since) => newOps(now, since, "write").some((op) => op.node === loner(now)),
    },
    {
      task: "No answer: it is alone, and two of three are needed. Now watch the other two.",
      hint: "They hear no leader. When the ring around one of them has run out, it asks for votes. Press play.",
      needs: sameLoner,
      done: (now) => ableLeader(now) !== 0,
    },
    {
      task: "They have a new leader. Write through it.",
      hint: "Select the new leader, the one with the crown in the new colour, and write.",
      needs: sameLoner,
      offer: (now) => offerWrite(ableLeader(now), "x", "new"),
      done: (now, since) => newWrites(now, since).length > 0,
    },
  ],
  after:
    "The two can write, the one cannot. Two of three are a majority, a quorum. Any two majorities share a member, so the cluster can never give two different answers.",
};

export const losingAFollower: Lesson = {
  id: "losing-a-follower",
  title: "Losing a follower",
  before: "A write needs a majority, not everybody. So one of three may be gone, and no client notices.",
  input: { seed: 3 },
  steps: [
    { task: "Stop a member that does not lead.", ...stopAFollower },
    {
      task: "Write a key, and wait for the answer.",
      hint: "Write through any member that runs. Two of three are enough.",
      needs: sameDown,
      offer: (now) => offerWrite(leaderOf(now), "color", "green"),
      done: (now, since) => newWrites(now, since).length > 0,
    },
    {
      task: "Start the member again, and see it catch up.",
      hint: "Select it and press Start. The leader sends what it lacks.",
      offer: offerStart,
      done: isBack,
    },
  ],
  after:
    "The leader remembers how far each follower has come, and goes on from there. Nobody had to copy anything by hand.",
};

export const losingTheLeader: Lesson = {
  id: "losing-the-leader",
  title: "Losing the leader",
  before:
    "Without a leader nobody can write. But no member is special: the others notice the silence and choose another one.",
  input: { seed: 5 },
  steps: [
    {
      task: "Crash the leader.",
      hint: "Select the member with the crown and press Crash. It loses what is not on its disk yet.",
      offer: (now) => {
        const node = leaderOf(now);
        return offerLoss(now, node, `Crash node ${node}`, { do: "crash", node });
      },
      done: (now, _, before) =>
        now.nodes[leaderOf(before)]?.state === "down" && ids(now).filter((id) => !isUp(now, id)).length === 1,
    },
    {
      task: "Wait for the next leader.",
      hint: "The rings around the others are their patience. It differs, so that they rarely ask at the same time.",
      needs: sameDown,
      done: (now) => ableLeader(now) !== 0,
    },
    {
      task: "Start the old leader again. Does it lead?",
      hint: "Select it and press Start.",
      offer: offerStart,
      done: (now, since) => isBack(now, since) && leaders(now).length === 1,
    },
  ],
  after:
    "It follows. Each election begins a new term, a higher number and here a new colour; whoever hears of a higher term gives way.",
};

export const splitBrain: Lesson = {
  id: "split-brain",
  title: "The split brain that does not happen",
  before:
    "Two leaders at once sound like disaster. It may happen for a moment, and it is harmless: only one of them can get a majority. See what becomes of the other one’s writes.",
  input: { seed: 8 },
  steps: [
    { task: "Cut the leader off.", hint: "Or draw a partition around it.", ...cutTheLeaderOff },
    {
      task: "Write through it before it notices.",
      fleeting: true,
      hint: "After a while without answers it steps down. Time stands still until you write, or press play.",
      needs: (now, since) => sameLoner(now, since) && leaders(now).includes(loner(now)),
      offer: (now) => offerWrite(loner(now), "x", "lost"),
      done: (now, since) => {
        const [node, old] = [now.nodes[loner(now)]!, since.nodes[loner(now)]!];
        return node.log.at(-1)?.kind === "write" && lastIndex(node) > lastIndex(old);
      },
    },
    {
      task: "When the others have a leader, write the same key through it.",
      hint: "Both logs now have an entry at the same place, in different colours.",
      needs: sameLoner,
      offer: (now) => offerWrite(ableLeader(now), lostKey(now), "kept"),
      done: (now, since) => newWrites(now, since).some((op) => op.what.startsWith(`write ${lostKey(now)}=`)),
    },
    {
      task: "Heal the network, and watch the old leader’s log.",
      hint: "Press Heal. Its entry was never committed, so it may be replaced.",
      offer: () => HEAL,
      done: (now) => now.links.length === 0 && settled(now) && logsAgree(now),
    },
  ],
  after:
    "The entry of the old term is gone, and that is right: its client never got an answer. What was acknowledged was on a majority, and stays.",
};

/** The key that the member that is cut off has last appended. */
function lostKey(state: State): string {
  const cell = state.nodes[loner(state)]?.log.findLast(({ kind }) => kind === "write");
  return cell?.label.split("=")[0] ?? "x";
}

function logsAgree(state: State): boolean {
  const leader = state.nodes[leaderOf(state)]!;
  return ids(state).every((id) =>
    state.nodes[id]!.log.every(
      (cell) => cell.index < leader.first || entry(leader, cell.index)?.term === cell.term,
    ),
  );
}

export const twoAgainstTwo: Lesson = {
  id: "two-against-two",
  title: "Two against two",
  before: "Four members must be safer than three, or not? Split them in the middle.",
  input: { members: 4, seed: 4 },
  steps: [
    {
      task: "Split the four into two and two.",
      hint: "Press Partition and draw a line between them.",
      offer: (now) => {
        const [a, b, c, d] = ids(now) as [number, number, number, number];
        return (
          offerStart(now) ?? {
            label: "Split 1, 2 from 3, 4",
            deeds: [
              {
                do: "partition",
                groups: [
                  [a, b],
                  [c, d],
                ],
              },
            ],
          }
        );
      },
      done: halved,
    },
    {
      task: "Try to write on both sides.",
      hint: "Select a member on each side and write through it.",
      needs: halved,
      offer: (now) => {
        const right = ids(now).findLast((id) => !side(now, 1).includes(id))!;
        return {
          label: `Write through nodes 1 and ${right}`,
          deeds: [write(1, "x", "left"), write(right, "x", "right")],
        };
      },
      done: (now, since) => {
        const ops = newOps(now, since, "write");
        return ops.some((a) => ops.some((b) => !side(now, a.node).includes(b.node)));
      },
    },
    {
      task: "Wait until nobody leads.",
      hint: "The leader hears from one other member only. Two of four are no majority, so it steps down.",
      needs: halved,
      done: (now) => leaders(now).length === 0,
    },
    {
      task: "Heal the network, and write again.",
      hint: "Press Heal, wait for a leader, then write.",
      offer: (now) => (now.links.length > 0 ? HEAL : offerWrite(ableLeader(now), "x", "all")),
      done: (now, since) => now.links.length === 0 && newWrites(now, since).length > 0,
    },
  ],
  after:
    "Four need three. So four members survive the loss of one, exactly as three do, and pay for one more. That is why clusters have three, five or seven.",
};

function halved(state: State): boolean {
  const all = ids(state);
  return all.length === 4 && all.every((id) => isUp(state, id) && side(state, id).length === 2);
}
