// The types of the lab's API. A trace is a run of the consensus core: its first state, and the
// changes of each event. The field names are those of crates/testing/lab. Times are virtual, `_us` in
// microseconds and `_ms` in milliseconds.

/** A run of the random simulator, for looking into its failures. It accepts no actions. */
export interface World {
  /** A string, since a JavaScript number cannot hold all seeds. */
  seed: string;
  from?: number;
  steps?: number;
}

export interface Input {
  world?: World;
  members: number;
  seed: number;
  start: "healthy" | "fresh";
  end_ms: number;
  actions: Action[];
}

export type LinkState = "up" | "cut" | "slow" | "lossy";
export type DiskState = "ok" | "slow" | "hung";

export type Deed =
  | { do: "write"; node: number; key: string; value: string }
  | { do: "read"; node: number; key: string; linearizable: boolean }
  | { do: "campaign" | "crash" | "stop" | "restart" | "pause" | "resume"; node: number }
  | { do: "link"; from: number; to: number; state: LinkState }
  | { do: "partition"; groups: number[][] }
  | { do: "heal" }
  | { do: "disk"; node: number; state: DiskState }
  | { do: "transfer"; to: number }
  | { do: "add"; node: number; learner: boolean }
  | { do: "promote" | "remove" | "compact"; node: number };

export type Action = { at_ms: number } & Deed;

export interface Trace {
  hash: string;
  input: Input;
  end_us: number;
  cut_short?: string;
  start: State;
  events: TraceEvent[];
}

export interface TraceEvent {
  at_us: number;
  kind: string;
  node?: number;
  message?: number;
  text: string;
  why?: string;
  change: Change;
}

export interface Change {
  nodes?: Record<number, Partial<NodeState>>;
  /** These cells replace all from index `from` on. */
  logs?: Record<number, { from: number; cells: Cell[] }>;
  /** Keys and values that a member has just applied. */
  puts?: Record<number, Record<string, string>>;
  sent?: Flight[];
  gone?: number[];
  links?: [from: number, to: number, state: LinkState][];
  clients?: (Partial<ClientOp> & { id: number })[];
  verdicts?: Record<string, string | null>;
}

export interface State {
  nodes: Record<number, NodeState>;
  flights: Flight[];
  links: [from: number, to: number, state: LinkState][];
  clients: ClientOp[];
  verdicts: Record<string, string | null>;
}

export interface NodeState {
  state: "up" | "down" | "paused" | "absent" | "removed";
  role: "follower" | "pre-candidate" | "candidate" | "leader" | "learner";
  term: number;
  vote: number;
  leader: number;
  timer: { from_us: number; due_us: number } | null;
  commit: number;
  applied: number;
  synced: number;
  disk: DiskState;
  writing: number;
  first: number;
  snapshot: { index: number; term: number };
  log: Cell[];
  progress: Record<number, Progress> | null;
  votes: Record<number, boolean> | null;
  /** The count that gave it its role. The server does not send it: see `withDecision` in run.ts. */
  decision?: Decision;
  voters: number[];
  learners: number[];
  joint: number[] | null;
  kv: Record<string, string>;
}

export interface Decision {
  /** The role and the term in which the member has counted. */
  role: NodeState["role"];
  term: number;
  votes: Record<number, boolean>;
}

export interface Progress {
  match: number;
  next: number;
  state: "probe" | "replicate" | "snapshot";
  active: boolean;
}

export interface Cell {
  index: number;
  term: number;
  kind: "empty" | "write" | "config";
  label: string;
}

export interface Flight {
  id: number;
  from: number;
  to: number;
  type: string;
  label: string;
  sent_us: number;
  due_us: number;
  /** The message is lost: it disappears at `due_us`, half way. */
  lost?: boolean;
}

export interface ClientOp {
  id: number;
  node: number;
  what: string;
  at_us: number;
  state: "waiting" | "done" | "refused" | "unknown";
  answer?: string;
  /** The read missed a write that another member had applied. */
  stale?: boolean;
  done_us?: number;
}
