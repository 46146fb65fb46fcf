<!-- The timeline: play, step and drag. The band shows the leaders, the pins show the actions. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { useLab } from "../context.ts";
  import { reigns } from "../reigns.ts";
  import { seconds, termClass } from "./words.ts";

  const lab = useLab();
  const bands = $derived(lab.run ? reigns(lab.run) : []);
  /** Future leaders are not revealed. */
  const shown = $derived(bands.filter((band) => band.from_us < lab.seen_us));
  const part = (us: number) => (100 * us) / Math.max(lab.end_us, 1);
  const SPEEDS = [0.25, 0.5, 1, 2, 4];

  function drag(event: Event) {
    lab.playing = false;
    lab.seek(Number((event.currentTarget as HTMLInputElement).value));
  }
</script>

<section class="timeline" aria-label="Time">
  <div class="controls">
    <button
      class="button plain icon tick"
      aria-label="−0.1 seconds, back one tick"
      onclick={() => lab.tick(-1)}
    >
      −0.1
    </button>
    <button class="button plain icon" aria-label="Back one event" onclick={() => lab.step(-1)}>
      <Icon name="back" />
    </button>
    <button
      class="button main icon"
      aria-label={lab.playing ? "Pause" : "Play"}
      data-play
      onclick={() => (lab.playing = !lab.playing)}
    >
      <Icon name={lab.playing ? "pause" : "play"} />
    </button>
    <button class="button plain icon" aria-label="On one event" onclick={() => lab.step(1)}>
      <Icon name="next" />
    </button>
    <button class="button plain icon tick" aria-label="+0.1 seconds, on one tick" onclick={() => lab.tick(1)}>
      +0.1
    </button>
  </div>
  <div class="track">
    <svg viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true">
      {#each shown as band (band.from_us)}
        <rect
          class={termClass(band.term)}
          x={part(band.from_us)}
          width={Math.max(0, part(Math.min(band.to_us, lab.seen_us)) - part(band.from_us))}
          height="10"
        />
      {/each}
      {#each lab.input.actions as action, place (place)}
        <rect class="pin" x={part(action.at_ms * 1000) - 0.1} width="0.25" height="10" />
      {/each}
    </svg>
    <input
      type="range"
      min="0"
      max={lab.end_us}
      step="1000"
      aria-label="Moment"
      aria-valuetext={seconds(lab.now_us)}
      value={lab.now_us}
      oninput={drag}
    />
  </div>
  <output class="now figures" data-now={Math.floor(lab.now_us)}>{seconds(lab.now_us)}</output>
  <label class="speed small soft">
    <span class="word">Speed</span>
    <select class="field" bind:value={lab.speed} aria-label="Speed">
      {#each SPEEDS as speed (speed)}<option value={speed}>{speed}×</option>{/each}
    </select>
  </label>
</section>

<style>
  .timeline {
    display: grid;
    grid-template-columns: auto 1fr auto auto;
    align-items: center;
    gap: var(--gap-3);
    padding: var(--gap-2) var(--gap-4);
    border-top: 1px solid var(--line);
    background: var(--surface);
  }
  .controls {
    display: flex;
    gap: var(--gap-1);
  }
  .controls .main {
    border-radius: 50%;
  }
  .tick {
    font-size: 0.75rem;
    font-variant-numeric: tabular-nums;
  }
  .track {
    position: relative;
    height: 1.75rem;
  }
  svg {
    position: absolute;
    inset: 0.5rem 0;
    width: 100%;
    height: 0.75rem;
    border-radius: 3px;
    background: var(--sunken);
  }
  rect {
    fill: color-mix(in srgb, var(--term) 55%, var(--surface));
  }
  .pin {
    fill: var(--ink);
  }
  input {
    position: absolute;
    inset: 0;
    width: 100%;
    height: 100%;
    margin: 0;
    appearance: none;
    background: none;
    cursor: pointer;
  }
  input::-webkit-slider-thumb {
    appearance: none;
    width: 0.625rem;
    height: 1.75rem;
    border: 2px solid var(--surface);
    border-radius: var(--round);
    background: var(--ink);
  }
  input::-moz-range-thumb {
    width: 0.375rem;
    height: 1.5rem;
    border: 2px solid var(--surface);
    border-radius: var(--round);
    background: var(--ink);
  }
  .now {
    min-width: 4.5rem;
    font-weight: 600;
    text-align: right;
  }
  .speed {
    display: flex;
    align-items: center;
    gap: var(--gap-1);
  }
  @media (max-width: 48rem) {
    .timeline {
      grid-template-columns: auto 1fr auto;
      gap: var(--gap-1) var(--gap-2);
      padding: var(--gap-1) var(--gap-3);
    }
    .track {
      grid-column: 1 / -1;
      grid-row: 1;
    }
    .controls {
      gap: 0;
    }
    .now {
      min-width: 0;
      white-space: nowrap;
      text-align: center;
    }
    .word {
      display: none;
    }
    select {
      appearance: none;
      text-align: center;
    }
  }
</style>
