// The latest events under a prefix. After a lost connection, or a visit to another page, the watch goes on
// at the next revision.

import { fromWire, type Bytes } from "../api/bytes.ts";
import { call, socket } from "../api/client.ts";
import { ApiError, UNKNOWN } from "../api/errors.ts";
import type { RangeResponse, WatchEvent, WatchResponse } from "../api/messages.ts";
import { bounds, type Span } from "../keys/span.ts";
import { EVENT_BYTES_MAX, EVENTS_MAX, FRAME_MS, POLL_MS, REPLAYED_REVISIONS_MAX } from "../limits.ts";
import { readTimeline, timeOf } from "../time/timeline.ts";

export interface Seen {
  kind: "created" | "changed" | "deleted";
  key: Bytes;
  value: Bytes;
  before: Bytes;
  revision: string;
  /** When it reached the page, or for one that was caught up on, when the member noted it. */
  unixMs: number | undefined;
}

let latest: { name: string; feed: Feed } | undefined;

/** The feed of a user under a prefix. The latest one is kept while other pages are looked at. */
export function feedOf(user: string, prefix: Bytes): Feed {
  const name = JSON.stringify([user, prefix]);
  if (latest?.name !== name) latest = { name, feed: new Feed() };
  return latest.feed;
}

class Feed {
  /** The newest first. While the feed is paused they stay, and new ones wait. */
  events = $state.raw<Seen[]>([]);
  /** All events so far, and those of them that came during the pause. */
  total = $state(0);
  waiting = $state(0);
  isPaused = $state(false);
  chosen = $state.raw<Seen>();
  isConnected = $state(false);
  /** The revision before which events may have been missed while the watch was interrupted. */
  gapBefore = $state("");
  error = $state.raw<unknown>();

  #next: bigint | undefined;
  #kept: Seen[] = [];
  #bytes = 0;
  #fresh = 0;

  /** Watches until the returned function is called. */
  start(span: Span): () => void {
    const abort = new AbortController();
    const frames = setInterval(() => this.#publish(), FRAME_MS);
    const connect = () =>
      this.#follow(bounds(span), abort.signal).catch((error) => {
        if (abort.signal.aborted) return;
        [this.error, this.isConnected] = [error, false];
        setTimeout(connect, POLL_MS);
      });
    void connect();
    return () => {
      abort.abort();
      clearInterval(frames);
      this.isConnected = false;
    };
  }

  clear() {
    this.#kept = [];
    this.events = [];
    this.gapBefore = "";
    this.total = this.waiting = this.#fresh = this.#bytes = 0;
  }

  async #follow(range: object, signal: AbortSignal) {
    // Unlike a WebSocket, this call asks for a new token if one is needed.
    const { header } = await call<RangeResponse>(
      "kv/range",
      { ...range, count_only: true, serializable: true },
      signal,
    );
    const newest = BigInt(header.revision);
    this.#next ??= newest + 1n;
    if (this.#next < newest - REPLAYED_REVISIONS_MAX) this.#skipTo(newest - REPLAYED_REVISIONS_MAX);
    const timeline = this.#next <= newest && (await readTimeline(signal));
    const timeOfEvent = ({ kv }: WatchEvent) =>
      timeline && BigInt(kv.mod_revision) <= newest ? timeOf(timeline, kv.mod_revision) : Date.now();
    const create_request = {
      ...range,
      prev_kv: true,
      progress_notify: true,
      start_revision: String(this.#next),
    };
    for await (const response of socket<WatchResponse>("watch", { create_request }, signal)) {
      if (response.compact_revision) this.#skipTo(BigInt(response.compact_revision));
      if (response.canceled) throw new ApiError(UNKNOWN, response.cancel_reason ?? "the watch was canceled");
      if (response.created) [this.error, this.isConnected] = [undefined, true];
      else this.#next = BigInt(response.events?.at(-1)?.kv.mod_revision ?? response.header.revision) + 1n;
      for (const event of response.events ?? []) this.#keep(toSeen(event, timeOfEvent(event)));
    }
  }

  #skipTo(revision: bigint) {
    [this.#next, this.gapBefore] = [revision, String(revision)];
  }

  #keep(event: Seen) {
    this.#kept.push(event);
    this.#fresh++;
    this.#bytes += bytesOf(event);
    while (this.#kept.length > EVENTS_MAX || this.#bytes > EVENT_BYTES_MAX)
      this.#bytes -= bytesOf(this.#kept.shift()!);
  }

  #publish() {
    this.total += this.#fresh;
    this.waiting += this.#fresh;
    this.#fresh = 0;
    if (this.isPaused || !this.waiting) return;
    this.events = this.#kept.toReversed();
    this.waiting = 0;
  }
}

const bytesOf = ({ key, value, before }: Seen) => key.length + value.length + before.length;

function toSeen({ type, kv, prev_kv }: WatchEvent, unixMs: number | undefined): Seen {
  return {
    kind: type ? "deleted" : kv.version === "1" ? "created" : "changed",
    key: fromWire(kv.key),
    value: fromWire(kv.value),
    before: fromWire(prev_kv?.value),
    revision: kv.mod_revision,
    unixMs,
  };
}
