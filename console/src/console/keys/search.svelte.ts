// A search that runs in the member, and that can be stopped and continued.

import { fromWire } from "../api/bytes.ts";
import { stream } from "../api/client.ts";
import { isAbort } from "../api/errors.ts";
import { LIST_BATCH } from "../limits.ts";
import { reading, type Span } from "./span.ts";

interface Query {
  pattern: string;
  target: string;
  regex: boolean;
  ignore_case: boolean;
}

interface Match {
  key: string;
  in_value?: boolean;
  before?: string;
  found?: string;
  after?: string;
}

interface SearchResponse {
  revision: string;
  matches?: Match[];
  searched?: string;
  keys?: string;
  next?: string;
}

export class RunningSearch {
  matches = $state.raw<Match[]>([]);
  searched = $state(0);
  keys = $state(0);
  state = $state<"running" | "stopped" | "done">("running");
  error = $state.raw<unknown>();
  #query: Query;
  /** The keys that are still to be searched. */
  #rest: Span;
  #revision: string;
  #abort = new AbortController();

  constructor(query: Query, span: Span, revision: string) {
    [this.#query, this.#rest, this.#revision] = [query, span, revision];
  }

  /** Searches on, up to the end or for one batch of matches. */
  async run() {
    [this.state, this.error, this.#abort] = ["running", undefined, new AbortController()];
    const before = this.searched;
    try {
      const request = { ...this.#query, span: reading(this.#rest, this.#revision), limit: LIST_BATCH };
      for await (const step of stream<SearchResponse>("browse/search", request, this.#abort.signal)) {
        if (step.matches) this.matches = this.matches.concat(step.matches);
        this.searched = before + Number(step.searched ?? 0);
        this.keys = before + Number(step.keys ?? 0);
        this.#rest = { ...this.#rest, key: fromWire(step.next) };
        this.#revision = step.revision;
      }
    } catch (error) {
      if (!isAbort(error)) this.error = error;
    }
    this.state = this.#rest.key ? "stopped" : "done";
  }

  stop() {
    this.#abort.abort();
  }
}
