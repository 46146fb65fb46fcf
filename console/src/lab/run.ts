// Holds the state after every event of a run. A state shares all unchanged parts with the previous
// one, so that 10,000 states fit into memory, and a moment is found by a binary search.

import type { Change, ClientOp, Flight, NodeState, State, Trace, TraceEvent } from "./trace.ts";

const ROUTINE = new Set(["heartbeat", "heard", "message"]);
/** The kinds of events in which a vote or a pre-vote is won or lost. */
const DECIDING = new Set(["campaign", "elected", "lost"]);

export class Run {
  readonly trace: Trace;
  /** `states[i]` is the cluster after `i` events. */
  readonly states: readonly State[];
  /** Positions of the notable events: all except routine ones, such as heartbeats. */
  readonly notable: readonly number[];

  /** `before` is a run that is equal up to, but excluding, `until_us`. Its states are reused. */
  constructor(trace: Trace, before?: Run | null, until_us = 0) {
    this.trace = trace;
    const same = before ? before.countAt(until_us - 1) : 0;
    const states = before ? before.states.slice(0, same + 1) : [trace.start];
    const notable = before ? before.notable.filter((place) => place < same) : [];
    let state = states.at(-1)!;
    for (let place = same; place < trace.events.length; place++) {
      const event = trace.events[place]!;
      const lostBeat =
        event.kind === "lost" && state.flights.some(({ id, type }) => id === event.message && isBeat(type));
      if (!ROUTINE.has(event.kind) && !lostBeat) notable.push(place);
      states.push((state = withDecision(state, after(state, event.change), event)));
    }
    this.states = states;
    this.notable = notable;
  }

  get events(): readonly TraceEvent[] {
    return this.trace.events;
  }

  /** The number of events up to and including `us`. */
  countAt(us: number): number {
    let low = 0;
    let high = this.events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.events[middle]!.at_us <= us) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  stateAt(us: number): State {
    return this.states[this.countAt(us)]!;
  }
}

/** Whether a message is a heartbeat or the response to one. */
export function isBeat(type: Flight["type"]): boolean {
  return type.startsWith("heartbeat");
}

export function after(state: State, change: Change): State {
  const next = { ...state };
  if (change.nodes || change.logs || change.puts) next.nodes = changedNodes(state.nodes, change);
  if (change.sent || change.gone) {
    const gone = new Set(change.gone);
    next.flights = state.flights.concat(change.sent ?? []).filter((flight) => !gone.has(flight.id));
  }
  if (change.links) {
    const changed = change.links;
    const others = state.links.filter(
      ([from, to]) => !changed.some((link) => link[0] === from && link[1] === to),
    );
    next.links = others.concat(changed.filter((link) => link[2] !== "up"));
  }
  if (change.clients) next.clients = changedClients(state.clients, change.clients);
  if (change.verdicts) next.verdicts = { ...state.verdicts, ...change.verdicts };
  return next;
}

/** A member forgets its votes when the deciding one arrives. This keeps them, with that one. */
function withDecision(before: State, state: State, { kind, node: id = 0, message }: TraceEvent): State {
  const [old, node] = [before.nodes[id], state.nodes[id]];
  if (!DECIDING.has(kind) || !old?.votes || !node || node.role === old.role) return state;
  // Without a message, the member's own vote has reached its disk.
  const voter = before.flights.find((flight) => flight.id === message)?.from ?? id;
  const decision = { role: old.role, term: old.term, votes: { ...old.votes, [voter]: kind !== "lost" } };
  return { ...state, nodes: { ...state.nodes, [id]: { ...node, decision } } };
}

function changedNodes(nodes: State["nodes"], change: Change): State["nodes"] {
  const next = { ...nodes };
  for (const [id, fields] of entries(change.nodes)) {
    // A new member comes with all fields except its log.
    const node = { log: [], ...next[id], ...fields } as unknown as NodeState;
    if (fields.first !== undefined) node.log = node.log.filter((cell) => cell.index >= node.first);
    if (fields.role ?? fields.term ?? fields.state) delete node.decision;
    next[id] = node;
  }
  for (const [id, { from, cells }] of entries(change.logs)) {
    const node = next[id]!;
    const kept = node.log.slice(0, Math.max(0, from - (node.log[0]?.index ?? from)));
    next[id] = { ...node, log: kept.concat(cells) };
  }
  for (const [id, puts] of entries(change.puts))
    next[id] = { ...next[id]!, kv: { ...next[id]!.kv, ...puts } };
  return next;
}

function entries<T>(record: Record<number, T> | undefined): [number, T][] {
  return Object.entries(record ?? {}).map(([id, value]) => [Number(id), value]);
}

function changedClients(clients: ClientOp[], changes: NonNullable<Change["clients"]>): ClientOp[] {
  const next = clients.slice();
  for (const change of changes) {
    const place = next.findIndex((op) => op.id === change.id);
    if (place < 0) next.push(change as ClientOp);
    else next[place] = { ...next[place]!, ...change };
  }
  return next;
}
