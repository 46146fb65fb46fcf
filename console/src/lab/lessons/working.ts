// The lessons about a working cluster: elections, writes, disks, snapshots, reads, new members.

import { ids, leaderOf } from "../quorum.ts";
import type { State } from "../trace.ts";
import {
  ableLeader,
  downMember,
  follower,
  isBack,
  isSentTo,
  lastIndex,
  loner,
  newOps,
  newWrites,
  reachesMajority,
  sameDown,
  sameLeader,
  sameLoner,
  settled,
} from "./facts.ts";
import type { Lesson, Offer } from "./lesson.ts";
import { cutTheLeaderOff, offerStart, offerWrite, stopAFollower, write } from "./steps.ts";

export const firstElection: Lesson = {
  id: "first-election",
  title: "The first election",
  before:
    "Three members have just started, and nobody leads. Each waits for a time of its own, the ring around it. Whose ring runs out first asks the others for their votes.",
  input: { start: "fresh", seed: 2 },
  steps: [
    {
      task: "Let one ask for votes.",
      hint: "Press play and wait, or select a member and press Time out.",
      offer: () => ({ label: "Time out node 2", deeds: [{ do: "campaign", node: 2 }] }),
      done: (now) => Object.values(now.nodes).some((node) => node.votes !== null),
    },
    {
      task: "Count the votes in the middle, until one leads.",
      hint: "Two of three are enough. Its own vote counts.",
      done: (now) => leaderOf(now) !== 0,
    },
    {
      task: "Hand leadership to another member.",
      hint: "Select a member that follows and press Make leader.",
      // A leader that fails is replaced, but it hands nothing over.
      needs: (now, since) => reachesMajority(now, leaderOf(since)),
      offer: (now) => {
        const to = settled(now) ? follower(now) : 0;
        return to ? { label: `Make node ${to} lead`, deeds: [{ do: "transfer", to }] } : offerStart(now);
      },
      done: (now, since) => leaderOf(now) !== 0 && !sameLeader(now, since),
    },
  ],
  after:
    "A member votes once in a term, so a term has at most one leader. The new leader began a new term: that is what the new colour means.",
};

export const aWrite: Lesson = {
  id: "a-write",
  title: "A write reaches a quorum",
  before:
    "A write becomes an entry in the leader’s log. It counts once a majority has it on disk: then it is committed, and no crash can take it back.",
  input: { seed: 2 },
  steps: [
    {
      task: "Write a key.",
      hint: "Select a member and write through it. Followers pass it on to the leader.",
      offer: (now) => offerWrite(leaderOf(now), "color", "blue"),
      done: (now) => {
        const leader = now.nodes[leaderOf(now)];
        return leader?.log.at(-1)?.kind === "write" && lastIndex(leader) > leader.commit;
      },
    },
    {
      task: "Follow it until it is committed.",
      hint: "The ring in the middle counts who has it on disk. Step with the arrow keys if it is too fast.",
      needs: sameLeader,
      done: (now, since) => now.nodes[leaderOf(now)]!.commit >= lastIndex(since.nodes[leaderOf(since)]!),
    },
    {
      task: "Wait until every member has applied it.",
      hint: "Followers learn from the leader’s next message that it is committed.",
      offer: offerStart,
      done: (now, since) =>
        settled(now) && now.nodes[leaderOf(now)]!.commit >= since.nodes[leaderOf(since)]!.commit,
    },
  ],
  after:
    "The client had its answer after two of three. The third came later and nobody waited for it: a cluster is as fast as its faster half.",
};

export const aSlowDisk: Lesson = {
  id: "a-slow-disk",
  title: "A slow disk",
  before:
    "Written is not stored: an entry counts only when the disk has confirmed it. What if the leader’s own disk is the slow one?",
  input: { seed: 6 },
  steps: [
    {
      task: "Slow the leader’s disk down.",
      hint: "Select the leader and set its disk to Slow.",
      offer: (now) => {
        const node = leaderOf(now);
        return node
          ? { label: `Slow node ${node}’s disk`, deeds: [{ do: "disk", node, state: "slow" }] }
          : null;
      },
      done: (now) => now.nodes[leaderOf(now)]?.disk === "slow",
    },
    {
      task: "Write, and see it committed before the leader has it on disk.",
      hint: "The cells with a broken edge are not on disk yet.",
      needs: (now) => now.nodes[leaderOf(now)]?.disk === "slow",
      offer: (now) => offerWrite(leaderOf(now), "x", "fast"),
      done: (now) => {
        const { log, synced, commit } = now.nodes[leaderOf(now)]!;
        return log.some(({ kind, index }) => kind === "write" && index > synced && index <= commit);
      },
    },
    {
      task: "Wait until its disk has caught up.",
      hint: "Or set its disk to OK again.",
      offer: offerStart,
      done: (now, since) =>
        now.nodes[leaderOf(since)]!.synced >= since.nodes[leaderOf(since)]!.commit && settled(now),
    },
  ],
  after:
    "The two followers were a majority without the leader’s disk. A quorum hides one slow disk, whoever has it.",
};

export const catchingUp: Lesson = {
  id: "catching-up",
  title: "Catching up by snapshot",
  before:
    "A log cannot grow for ever. Members keep the result, a snapshot, and drop the entries that led there. Then what about somebody who still needs them?",
  input: { seed: 9 },
  steps: [
    { task: "Stop a follower.", ...stopAFollower },
    {
      task: "Write at least twice without it.",
      hint: "Wait until the writes are committed.",
      needs: sameDown,
      offer: (now) => {
        const node = leaderOf(now);
        return node
          ? { label: "Write a=1 and b=2", deeds: [write(node, "a", "1"), write(node, "b", "2")] }
          : null;
      },
      done: (now, since) => newWrites(now, since).length >= 2,
    },
    {
      task: "Let the leader drop its old entries.",
      hint: "Select the leader and press Compact.",
      needs: sameDown,
      offer: (now) => {
        const node = leaderOf(now);
        return node ? { label: `Compact node ${node}’s log`, deeds: [{ do: "compact", node }] } : null;
      },
      done: (now) => {
        const leader = now.nodes[leaderOf(now)];
        const gone = now.nodes[downMember(now)];
        // Entries that are still under way would reach it after a quick start, and spare it the snapshot.
        if (!leader || !gone || isSentTo(now, downMember(now))) return false;
        return leader.first > lastIndex(gone) + 1;
      },
    },
    {
      task: "Start the follower again. What does it get?",
      hint: "The leader no longer has the entry that comes next for it, so it sends the whole state.",
      needs: sameLeader,
      offer: offerStart,
      done: (now, since) => {
        const id = downMember(since);
        return isBack(now, since) && now.nodes[id]!.snapshot.index > since.nodes[id]!.commit;
      },
    },
  ],
  after:
    "One snapshot instead of every entry since the beginning: that is also how a brand-new member starts.",
};

export const aStaleRead: Lesson = {
  id: "a-stale-read",
  title: "A stale read",
  before:
    "A member may answer a read from what it has. That is fast, and may be old. Let us get an old answer, and then refuse to accept one.",
  input: { seed: 11 },
  steps: [
    { task: "Cut the leader off.", hint: "Its data stays as it is now.", ...cutTheLeaderOff },
    {
      task: "Give x a new value through the new leader, once there is one.",
      hint: "Press play until the others have elected one.",
      needs: sameLoner,
      offer: (now) => offerWrite(ableLeader(now), "x", "fresh"),
      done: (now, since) => {
        const old = `write x=${now.nodes[loner(now)]!.kv.x}`;
        return newWrites(now, since).some(({ what }) => what.startsWith("write x=") && what !== old);
      },
    },
    {
      task: "Read x on the member that is cut off, from what it has.",
      hint: "Select it and press Read here.",
      needs: sameLoner,
      offer: (now) => offerRead(now, false),
      done: (now, since) =>
        newOps(now, since, "read").some(
          (op) => op.node === loner(now) && op.what === "read x here" && op.stale,
        ),
    },
    {
      task: "An old value. Now ask for a linearizable read of x there.",
      hint: "Select it and press Read x.",
      needs: sameLoner,
      offer: (now) => offerRead(now, true),
      done: (now, since) =>
        newOps(now, since, "read").some((op) => op.node === loner(now) && op.what === "read x"),
    },
  ],
  after:
    "It gives no answer rather than an old one: before it answers, a majority must confirm who leads. With etcd’s and Tenet’s clients that is the default; “serializable” asks for the other kind.",
};

function offerRead(now: State, linearizable: boolean): Offer {
  const node = loner(now);
  const label = linearizable ? `Read x through node ${node}` : `Read x from node ${node} as it is`;
  return { label, deeds: [{ do: "read", node, key: "x", linearizable }] };
}

export const growing: Lesson = {
  id: "growing",
  title: "A new member, without risk",
  before:
    "A new member has nothing yet. If it had a vote at once, the majority would grow before it can help. So it learns first.",
  input: { seed: 12 },
  steps: [
    {
      task: "Add a member as a learner.",
      hint: "Press Add member.",
      offer: (now) => {
        const node = Math.max(...ids(now)) + 1;
        return { label: `Add node ${node} as a learner`, deeds: [{ do: "add", node, learner: true }] };
      },
      done: hasLearner,
    },
    {
      task: "Wait until it has the leader’s log.",
      hint: "It receives everything and counts for nothing.",
      needs: hasLearner,
      // The leader's knowledge of the learner counts. It rejects an earlier promotion.
      done: (now) => {
        const leader = now.nodes[leaderOf(now)];
        const match = leader?.progress?.[leader.learners[0] ?? 0]?.match ?? 0;
        return match > 0 && match >= leader!.commit;
      },
    },
    {
      task: "Promote it.",
      hint: "Select it and press Promote.",
      needs: (now, since) => hasLearner(now) || hasGrown(now, since),
      offer: (now) => {
        const node = now.nodes[leaderOf(now)]?.learners[0];
        return node ? { label: `Promote node ${node}`, deeds: [{ do: "promote", node }] } : null;
      },
      done: (now, since) => hasGrown(now, since) && settled(now),
    },
  ],
  after:
    "Now four have a vote and three are needed. Changes of the membership are entries in the log like any other, agreed on by a majority.",
};

function hasLearner(now: State): boolean {
  return (now.nodes[leaderOf(now)]?.learners.length ?? 0) > 0;
}

function hasGrown(now: State, since: State): boolean {
  return (now.nodes[leaderOf(now)]?.voters.length ?? 0) > since.nodes[leaderOf(since)]!.voters.length;
}
