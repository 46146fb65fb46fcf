// The state of the page: the input, the run that the server computed from it, and the moment that
// is shown. An action removes all later actions from the input, adds itself, and requests the run
// again.

import { Refused, run as ask } from "./api.ts";
import { FIRST, toLink } from "./link.ts";
import { virtualMsPerSecond } from "./pace.ts";
import { ids, linkState } from "./quorum.ts";
import { Run } from "./run.ts";
import type { Deed, Input, State } from "./trace.ts";

export type Selection = { member: number } | { link: [number, number] } | null;
export interface Notice {
  text: string;
  /** The action of a button that may solve the problem. */
  retry?: () => void;
}

/** Length of a run after the last action, and of each extension while it plays. */
const AHEAD_MS = 6000;
const UNDO_MAX = 100;
/** Interval between two ticks of a member. */
const TICK_US = 100_000;

export class Lab {
  input = $state.raw<Input>(FIRST);
  run = $state.raw<Run | null>(null);
  now_us = $state(0);
  playing = $state(false);
  speed = $state(1);
  selected = $state.raw<Selection>(null);
  notice = $state.raw<Notice | null>(null);
  past = $state.raw<{ input: Input; now_us: number }[]>([]);
  /** While a partition is drawn, the members that were chosen for one side. */
  apart = $state.raw<number[] | null>(null);
  /** Whether letters and digits are shortcuts, which can disturb dictation and screen readers. */
  letters = $state(true);
  /** Whether the picture jumps from event to event instead of moving. */
  still = $state(false);

  /** The latest moment that was shown of this run. Later events are not revealed yet. */
  seen_us = $state(0);

  count = $derived(this.run?.countAt(this.now_us) ?? 0);
  state = $derived<State | null>(this.run?.states[this.count] ?? null);
  end_us = $derived(this.run?.trace.end_us ?? 0);

  /** The sides of the partition that is drawn, once both have a member. */
  sides = $derived.by(() => {
    const members = this.state ? ids(this.state) : [];
    const sides = [true, false].map((chosen) => members.filter((id) => this.apart?.includes(id) === chosen));
    return sides.every((side) => side.length > 0) ? sides : null;
  });

  /** A value that was not written yet. A healthy cluster begins with two values. */
  fresh = $derived(String((this.state?.clients.length ?? 0) + (this.input.start === "healthy" ? 3 : 1)));

  #turn = Promise.resolve();
  #asked = 0;
  #waiting = false;
  #full = false;
  #rate = 0;
  #pause_ms = 0;

  /** Shows another scenario, which `undo` cannot leave. Calls `shown` then, also after a retry. */
  open(input: Input, now_us: number, shown?: () => void): Promise<boolean> {
    return this.#next(() =>
      this.#show(input, now_us, 0, () => {
        this.past = [];
        this.selected = this.apart = null;
        shown?.();
      }),
    );
  }

  /** Runs steps one after the other, since each depends on the state after the last. */
  #next<T>(step: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(step);
    this.#turn = done.then(() => undefined);
    return done;
  }

  /** Shows another input. If the server rejects it, the last one stays. The new run is known to be
   * equal to the last one up to `same_until_us`. */
  async #show(input: Input, now_us: number, same_until_us: number, shown?: () => void): Promise<boolean> {
    // This drops the response to an extension of the last run.
    this.#asked++;
    this.#waiting = true;
    try {
      const trace = await ask(input);
      this.input = input;
      this.run = new Run(trace, same_until_us > 0 ? this.run : null, same_until_us);
      this.now_us = this.seen_us = Math.min(now_us, trace.end_us);
      this.#full = trace.cut_short !== undefined || input.world !== undefined;
      this.notice = null;
      shown?.();
      return true;
    } catch (error) {
      this.#complain(error, input, now_us, shown);
      return false;
    } finally {
      this.#waiting = false;
    }
  }

  #complain(error: unknown, input: Input, now_us: number, shown?: () => void) {
    const text = error instanceof Error ? error.message : String(error);
    if (error instanceof Refused) {
      this.notice = { text };
    } else {
      this.playing = false;
      const rest = this.run ? " What has happened so far can still be played." : "";
      const retry = () => void this.#next(() => this.#show(input, now_us, 0, shown));
      this.notice = { text: text + rest, retry };
    }
  }

  /** Performs actions at this moment. They replace the rest of the run, which `undo` restores. */
  act(...deeds: Deed[]): Promise<void> {
    return this.#next(() => this.#act(deeds));
  }

  async #act(deeds: Deed[]): Promise<void> {
    if (deeds.length === 0) return;
    if (this.input.world) {
      this.notice = { text: "This is a run of the simulator. It can be watched, not changed." };
      return;
    }
    const at_ms = Math.floor(this.now_us / 1000) + 1;
    const kept = this.input.actions.filter((action) => action.at_ms < at_ms);
    const actions = [...kept, ...deeds.map((deed) => ({ at_ms, ...deed }))];
    const past = [...this.past, { input: this.input, now_us: this.now_us }].slice(-UNDO_MAX);
    const input = { ...this.input, actions, end_ms: at_ms + AHEAD_MS };
    await this.#show(input, at_ms * 1000, at_ms * 1000, () => (this.past = past));
  }

  /** Selects a member. While a partition is drawn, moves it to the other side instead. */
  choose(member: number) {
    if (!this.apart) this.selected = { member };
    else if (this.apart.includes(member)) this.apart = this.apart.filter((id) => id !== member);
    else this.apart = [...this.apart, member];
  }

  /** Partitions the network into the drawn sides. */
  split() {
    const groups = this.sides;
    if (!groups) return;
    this.apart = null;
    this.playing = !this.still;
    void this.act({ do: "partition", groups });
  }

  undo(): Promise<void> {
    return this.#next(async () => {
      const [last, past] = [this.past.at(-1), this.past.slice(0, -1)];
      if (last) await this.#show(last.input, last.now_us, 0, () => (this.past = past));
    });
  }

  /** Starts a new cluster. */
  begin(input: Partial<Input>, shown?: () => void): Promise<boolean> {
    return this.open({ ...FIRST, ...input }, 0, shown);
  }

  seek(us: number) {
    this.now_us = Math.max(0, Math.min(us, this.end_us));
    this.seen_us = Math.max(this.seen_us, this.now_us);
  }

  /** Moves to the next or the previous notable event. */
  step(direction: 1 | -1) {
    this.playing = false;
    const events = this.run?.events ?? [];
    const times = (this.run?.notable ?? []).map((place) => events[place]!.at_us);
    const next =
      direction > 0 ? times.find((at) => at > this.now_us) : times.findLast((at) => at < this.now_us);
    this.seek(next ?? (direction > 0 ? this.end_us : 0));
    if (direction > 0) this.#reachAhead();
  }

  /** Moves by one tick, regardless of events. */
  tick(direction: 1 | -1) {
    this.playing = false;
    this.seek(this.now_us + direction * TICK_US);
    if (direction > 0) this.#reachAhead();
  }

  /** Advances the run by `ms` of real time. */
  frame(ms: number) {
    if (!this.playing || !this.state) return;
    if (this.still) return this.#jump(ms);
    const wanted = virtualMsPerSecond(this.state);
    // The rate drops at once, so that nothing is missed, and rises gradually.
    this.#rate = wanted < this.#rate ? wanted : this.#rate + (wanted - this.#rate) * Math.min(1, ms / 400);
    this.seek(this.now_us + this.#rate * this.speed * Math.min(ms, 100));
    this.#reachAhead();
  }

  #jump(ms: number) {
    this.#pause_ms += ms * this.speed;
    if (this.#pause_ms < 900) return;
    this.#pause_ms = 0;
    this.step(1);
    this.playing = this.now_us < this.end_us || !this.#full;
  }

  /** Requests a longer run before its end is reached. */
  #reachAhead() {
    if (this.now_us < this.end_us - 1_500_000 || this.#waiting) return;
    if (this.#full) {
      if (this.now_us >= this.end_us && this.playing) {
        this.playing = false;
        const why = this.run?.trace.cut_short ?? "This run is as long as the lab allows.";
        if (!this.input.world) this.notice = { text: `${why} Go back in time and act there, or begin anew.` };
      }
      return;
    }
    void this.#extend();
  }

  async #extend() {
    const mine = ++this.#asked;
    this.#waiting = true;
    const input = { ...this.input, end_ms: Math.ceil(this.end_us / 1000) + AHEAD_MS };
    try {
      const trace = await ask(input);
      if (mine !== this.#asked) return;
      this.input = input;
      this.run = new Run(trace, this.run, this.end_us);
      this.#full = trace.cut_short !== undefined;
    } catch (error) {
      if (mine !== this.#asked) return;
      if (error instanceof Refused) this.#full = true;
      else this.#complain(error, input, this.now_us);
    } finally {
      if (mine === this.#asked) this.#waiting = false;
    }
  }

  link(lesson: string | null): string {
    return toLink({ input: this.input, at_us: this.now_us, lesson });
  }

  linkState(from: number, to: number) {
    return this.state ? linkState(this.state, from, to) : "up";
  }
}
