<!-- A message in flight. Entries look like log cells, requests are round, responses outlined. -->
<script lang="ts">
  import { isBeat } from "../run.ts";
  import type { Flight } from "../trace.ts";
  import { along, textWidth, type Way } from "./places.ts";
  import { letterText, termClass } from "./words.ts";

  interface Props {
    flight: Flight;
    way: Way;
    term: number;
    now_us: number;
    /** Without motion, a message rests at one point of its path until it arrives. */
    still: boolean;
  }
  let { flight, way, term, now_us, still }: Props = $props();

  const part = $derived(
    Math.max(0, Math.min(1, (now_us - flight.sent_us) / (flight.due_us - flight.sent_us))),
  );
  /** A resting heartbeat must not cover the text of another message. */
  const rest = $derived(isBeat(flight.type) ? 0.6 : 0.25);
  const at = $derived(along(way, still ? rest : flight.lost ? part / 2 : part));
  const text = $derived(letterText(flight));
  const width = $derived(textWidth(text) + 14);
  const shape = $derived(
    flight.type.endsWith("-answer")
      ? "answer"
      : /vote|lead|read|now|transfer/.test(flight.type)
        ? "question"
        : "entry",
  );
  const fade = $derived(flight.lost ? Math.min(1, (1 - part) * 3) : 1);
</script>

<g class={termClass(term)} transform="translate({at.x} {at.y})" opacity={fade}>
  {#if isBeat(flight.type)}
    <circle r={flight.type === "heartbeat" ? 4 : 2.5} />
  {:else}
    <rect class={shape} x={-width / 2} y="-11" {width} height="22" rx={shape === "entry" ? 3 : 11} />
    <text class={shape} dy="0.34em">{text}</text>
  {/if}
</g>

<style>
  g {
    pointer-events: none;
  }
  circle,
  rect {
    fill: var(--term);
  }
  rect {
    stroke: var(--paper);
    stroke-width: 1.5;
  }
  rect.answer {
    fill: var(--surface);
    stroke: var(--term);
  }
  text {
    fill: var(--on-term);
    font-size: 13px;
    font-weight: 600;
    text-anchor: middle;
  }
  text.answer {
    fill: var(--ink);
  }
</style>
