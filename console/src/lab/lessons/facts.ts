// Predicates about a state, which the steps of the lessons use.

import { ids, leaderOf, linkState, majority } from "../quorum.ts";
import { isBeat } from "../run.ts";
import type { Cell, ClientOp, Deed, NodeState, State } from "../trace.ts";

export function isUp(state: State, id: number): boolean {
  return state.nodes[id]?.state === "up";
}

export function hears(state: State, from: number, to: number): boolean {
  return from === to || (isUp(state, from) && linkState(state, from, to) !== "cut");
}

/** Whether a message other than a heartbeat is under way to a member. */
export function isSentTo(state: State, id: number): boolean {
  return state.flights.some((flight) => flight.to === id && !isBeat(flight.type));
}

/** Whether a member can exchange messages with a majority, itself included. */
export function reachesMajority(state: State, id: number): boolean {
  const voters = state.nodes[id]!.voters;
  const near = voters.filter((other) => hears(state, id, other) && hears(state, other, id));
  return near.length >= majority(voters.length);
}

/** The running members in the role of a leader, including those of older terms. */
export function leaders(state: State): number[] {
  return ids(state).filter((id) => isUp(state, id) && state.nodes[id]!.role === "leader");
}

/** A leader that reaches no majority and has not stepped down yet, or 0. */
export function strandedLeader(state: State): number {
  return leaders(state).find((id) => !reachesMajority(state, id)) ?? 0;
}

/** The newest leader if it reaches a majority, or 0. */
export function ableLeader(state: State): number {
  const leader = leaderOf(state);
  return leader && reachesMajority(state, leader) ? leader : 0;
}

export function newOps(now: State, since: State, what: "write" | "read"): ClientOp[] {
  return now.clients.filter(
    (op) => op.what.startsWith(what) && !since.clients.some((old) => old.id === op.id),
  );
}

export function entry(node: NodeState, index: number): Cell | undefined {
  return node.log[index - node.first];
}

export function lastIndex(node: NodeState): number {
  return node.log.at(-1)?.index ?? node.snapshot.index;
}

/** Whether all members run, are in the leader's term and have applied its committed entries. */
export function settled(state: State): boolean {
  const leader = state.nodes[leaderOf(state)];
  if (!leader) return false;
  return ids(state).every((id) => {
    const node = state.nodes[id]!;
    if (node.state === "removed") return true;
    return isUp(state, id) && node.term === leader.term && node.applied >= leader.commit;
  });
}

export function cutOff(state: State, id: number): Deed {
  return { do: "partition", groups: [[id], ids(state).filter((other) => other !== id)] };
}

export function write(node: number, key: string, value: string): Deed {
  return { do: "write", node, key, value };
}

export function follower(state: State): number {
  return ids(state).findLast((id) => isUp(state, id) && state.nodes[id]!.role === "follower") ?? 0;
}

export function downMember(state: State): number {
  return ids(state).find((id) => state.nodes[id]!.state === "down") ?? 0;
}
