// The offers and steps that several lessons share.

import { ids, leaderOf } from "../quorum.ts";
import type { Deed, State } from "../trace.ts";
import { ableLeader, downMember, follower, loner } from "./facts.ts";
import type { Offer, Step } from "./lesson.ts";

export const HEAL: Offer = { label: "Heal all links", deeds: [{ do: "heal" }] };

export function write(node: number, key: string, value: string): Deed {
  return { do: "write", node, key, value };
}

/** Offers nothing for node 0. */
export function offerWrite(node: number, key: string, value: string): Offer | null {
  return node
    ? { label: `Write ${key}=${value} through node ${node}`, deeds: [write(node, key, value)] }
    : null;
}

export function offerStart(now: State): Offer | null {
  const node = downMember(now);
  return node ? { label: `Start node ${node}`, deeds: [{ do: "restart", node }] } : null;
}

/** Offers to take a member away. If one is down already, that one is started first: two would be too many. */
export function offerLoss(now: State, node: number, label: string, deed: Deed): Offer | null {
  return offerStart(now) ?? (node ? { label, deeds: [deed] } : null);
}

export const cutTheLeaderOff: Pick<Step, "offer" | "done"> = {
  offer: (now) => {
    const node = leaderOf(now);
    const groups = [[node], ids(now).filter((other) => other !== node)];
    return offerLoss(now, node, `Cut node ${node}’s links`, { do: "partition", groups });
  },
  done: (now) => loner(now) !== 0 && loner(now) === leaderOf(now) && downMember(now) === 0,
};

export const stopAFollower: Omit<Step, "task"> = {
  hint: "Select a member without a crown and press Stop.",
  offer: (now) => {
    const node = follower(now);
    return offerLoss(now, node, `Stop node ${node}`, { do: "stop", node });
  },
  // A leader that is stopped hands over first, but it ends before it follows anybody.
  done: (now, _, before) => {
    const node = before.nodes[downMember(now)];
    return node?.role === "follower" && node.state !== "down" && node.leader !== 0 && ableLeader(now) !== 0;
  },
};
