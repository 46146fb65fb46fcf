// Defines how things are named on the screen.

import type { Ballot } from "../quorum.ts";
import type { Cell, Flight, LinkState, NodeState } from "../trace.ts";

/** Terms cycle through six colors; see design/base.css. */
export function termClass(term: number): string {
  return `term-${term > 0 ? ((term - 1) % 6) + 1 : 0}`;
}

const ROLES: Record<NodeState["role"], string> = {
  follower: "follower",
  "pre-candidate": "asks around",
  candidate: "candidate",
  leader: "leader",
  learner: "learner",
};

export function roleText(node: NodeState): string {
  return node.state === "up" ? ROLES[node.role] : node.state;
}

export function nodeText(id: number, node: NodeState): string {
  const disk = node.disk === "ok" ? "" : `, disk ${node.disk}`;
  return `Node ${id}, ${roleText(node)}, term ${node.term}${disk}`;
}

export const LINKS: readonly { value: LinkState; text: string }[] = [
  { value: "up", text: "Up" },
  { value: "slow", text: "Slow" },
  { value: "lossy", text: "Lossy" },
  { value: "cut", text: "Cut" },
];

/** A change of the members in the server's words. Its "node 1 votes" reads like a vote in an election. */
const CHANGE = /(?<=^|, )node (\d) (votes|learns|is removed)(?=,|$)/g;
const CHANGES: Record<string, { word: string; does: (id: string) => string }> = {
  votes: { word: "voter", does: (id) => `makes node ${id} a voting member` },
  learns: { word: "learner", does: (id) => `adds node ${id} without a vote` },
  "is removed": { word: "drop", does: (id) => `removes node ${id}` },
};

/** The short text of an entry with this label. */
export function entryText(label: string): string {
  return label.includes("=") ? label : label.replace(CHANGE, (_, id, what) => `${CHANGES[what]!.word} ${id}`);
}

export function cellMeaning({ kind, label }: Cell): string {
  if (kind === "empty") return "the empty first entry of a new leader";
  return kind === "write"
    ? `writes ${label}`
    : label.replace(CHANGE, (_, id, what) => CHANGES[what]!.does(id));
}

/** The text on a message. */
export function letterText(flight: Flight): string {
  switch (flight.type) {
    case "pre-vote":
      return "would you vote?";
    case "vote":
      return "vote?";
    case "timeout-now":
      return "lead now";
    case "snapshot":
      return `snapshot ${flight.label}`;
    default:
      return entryText(flight.label) || flight.type;
  }
}

/** The subject of a decision and its outcome so far. */
export function ballotText(ballot: Ballot, named = false): { about: string; outcome: string } {
  const needed = ballot.lost ? "lost" : ballot.joint ? "old and new" : `${ballot.need} needed`;
  if (ballot.about === "entry") {
    const about = entryText(ballot.cell?.label ?? "") || `entry ${ballot.cell?.index}`;
    return {
      about: named ? `node ${ballot.node}: ${about}` : about,
      outcome: ballot.enough ? "committed" : needed,
    };
  }
  // A majority of pre-votes does not elect a leader, but starts an election.
  if (ballot.about === "pre-vote") {
    return { about: `would vote for ${ballot.node}`, outcome: ballot.enough ? "enough" : needed };
  }
  return { about: `votes for node ${ballot.node}`, outcome: ballot.enough ? "elected" : needed };
}

export function seconds(us: number): string {
  return `${(us / 1e6).toFixed(3)} s`;
}
