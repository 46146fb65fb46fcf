// Predicates about a state, which the steps of the lessons use.

import { ids, leaderOf, linkState, majority } from "../quorum.ts";
import { isBeat } from "../run.ts";
import type { Cell, ClientOp, NodeState, State } from "../trace.ts";

export function isUp(state: State, id: number): boolean {
  return state.nodes[id]?.state === "up";
}

/** Whether a message other than a heartbeat is under way to a member. */
export function isSentTo(state: State, id: number): boolean {
  return state.flights.some((flight) => flight.to === id && !isBeat(flight.type));
}

/** A member and those to which its links are cut in neither direction. */
export function side(state: State, id: number): number[] {
  return ids(state).filter(
    (other) => linkState(state, id, other) !== "cut" && linkState(state, other, id) !== "cut",
  );
}

/** Whether a majority of the voters is on the side of a member and passes a test. */
function areMajority(state: State, id: number, test: (other: number) => boolean): boolean {
  const { voters } = state.nodes[id]!;
  return (
    side(state, id).filter((other) => voters.includes(other) && test(other)).length >= majority(voters.length)
  );
}

/** The only running voter whose links reach no majority, or 0. */
export function loner(state: State): number {
  const isVoter = (id: number) => isUp(state, id) && state.nodes[id]!.voters.includes(id);
  const found = ids(state).filter((id) => isVoter(id) && !areMajority(state, id, () => true));
  return found.length === 1 ? found[0]! : 0;
}

export function sameLoner(now: State, since: State): boolean {
  return loner(now) === loner(since);
}

export function sameLeader(now: State, since: State): boolean {
  return leaderOf(now) === leaderOf(since);
}

/** Whether a member runs and can exchange messages with a majority, itself included. */
export function reachesMajority(state: State, id: number): boolean {
  return isUp(state, id) && areMajority(state, id, (other) => isUp(state, other));
}

/** The running members in the role of a leader, including those of older terms. */
export function leaders(state: State): number[] {
  return ids(state).filter((id) => isUp(state, id) && state.nodes[id]!.role === "leader");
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

/** The writes that were asked for after `since`, and acknowledged. */
export function newWrites(now: State, since: State): ClientOp[] {
  return newOps(now, since, "write").filter((op) => op.state === "done");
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

/** Whether the member that was down in `since` runs again, and all have settled. */
export function isBack(now: State, since: State): boolean {
  return isUp(now, downMember(since)) && settled(now);
}

export function follower(state: State): number {
  return ids(state).findLast((id) => isUp(state, id) && state.nodes[id]!.role === "follower") ?? 0;
}

export function downMember(state: State): number {
  return ids(state).find((id) => state.nodes[id]!.state === "down") ?? 0;
}

export function sameDown(now: State, since: State): boolean {
  return now.nodes[downMember(since)]?.state === "down";
}
