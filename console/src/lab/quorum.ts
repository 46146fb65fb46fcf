// Computes which members count towards a decision, and how many are needed, for votes and for
// entries.

import type { Cell, Decision, NodeState, State } from "./trace.ts";

export interface Ballot {
  /** The member that counts the votes or copies. */
  node: number;
  term: number;
  about: "vote" | "pre-vote" | "entry";
  /** The leader's newest entry. */
  cell?: Cell;
  /** The voters; in joint consensus those of both configurations. */
  voters: number[];
  yes: number[];
  no: number[];
  need: number;
  /** Whether a majority of the old voters is needed, too (joint consensus). */
  joint: boolean;
  enough: boolean;
  /** Whether so many have refused that no majority is left. */
  lost: boolean;
}

export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** The current decisions of all members, the newest term first. */
export function ballots(state: State): Ballot[] {
  const found: Ballot[] = [];
  for (const [id, node] of Object.entries(state.nodes)) {
    if (node.state !== "up") continue;
    const votes = shownVotes(Number(id), node);
    const ballot = votes ? voteBallot(Number(id), node, votes) : entryBallot(Number(id), node);
    if (ballot) found.push(ballot);
  }
  return found.sort((a, b) => b.term - a.term || a.node - b.node);
}

/** The votes that a member counts. A decided count stays until there is something new to count. */
function shownVotes(id: number, node: NodeState): Decision | undefined {
  const { role, term, votes, decision } = node;
  if (votes) return decision && Object.keys(votes).length === 0 ? decision : { role, term, votes };
  if (role !== "leader") return node.leader ? undefined : decision;
  const first = node.log.at(-1);
  const answered = Object.entries(node.progress ?? {}).some(
    ([other, { match }]) => +other !== id && match > 0,
  );
  return first?.kind === "empty" && first.index > node.commit && !answered ? decision : undefined;
}

function voteBallot(id: number, node: NodeState, { role, term, votes }: Decision): Ballot {
  const asked = role === "pre-candidate";
  return count(id, node, {
    about: asked ? "pre-vote" : "vote",
    term: asked ? term + 1 : term,
    yes: allVoters(node).filter((voter) => votes[voter] === true),
    no: allVoters(node).filter((voter) => votes[voter] === false),
  });
}

function entryBallot(id: number, node: NodeState): Ballot | null {
  const cell = node.log.at(-1);
  if (!cell || !node.progress) return null;
  const progress = node.progress;
  const has = (voter: number) => (voter === id ? node.synced : (progress[voter]?.match ?? 0)) >= cell.index;
  return count(id, node, { about: "entry", term: node.term, cell, yes: allVoters(node).filter(has), no: [] });
}

function count(
  id: number,
  node: NodeState,
  part: Pick<Ballot, "about" | "term" | "yes" | "no" | "cell">,
): Ballot {
  const joint = (node.joint?.length ?? 0) > 0;
  const groups = joint ? [node.voters, node.joint!] : [node.voters];
  const wins = (isFor: (voter: number) => boolean) =>
    groups.every((voters) => voters.filter(isFor).length >= majority(voters.length));
  const enough = wins((voter) => part.yes.includes(voter));
  const lost = !wins((voter) => !part.no.includes(voter));
  return {
    node: id,
    voters: allVoters(node),
    need: majority(node.voters.length),
    joint,
    enough,
    lost,
    ...part,
  };
}

function allVoters(node: NodeState): number[] {
  return [...new Set([...node.voters, ...(node.joint ?? [])])];
}

export function linkState(state: State, from: number, to: number) {
  return state.links.find((link) => link[0] === from && link[1] === to)?.[2] ?? "up";
}

/** The running leader of the newest term, or 0. */
export function leaderOf(state: State): number {
  let best = 0;
  for (const [id, node] of Object.entries(state.nodes)) {
    if (node.state !== "up" || node.role !== "leader") continue;
    if (!best || node.term > state.nodes[best]!.term) best = Number(id);
  }
  return best;
}

export function ids(state: State): number[] {
  return Object.keys(state.nodes)
    .map(Number)
    .filter((id) => state.nodes[id]!.state !== "absent");
}
