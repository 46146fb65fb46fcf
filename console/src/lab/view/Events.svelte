<!-- The searchable list of events. A click on an event moves to its time. -->
<script lang="ts">
  import { useLab } from "../context.ts";
  import { seconds } from "./words.ts";

  const lab = useLab();
  const SHOWN = 40;
  let search = $state("");
  let all = $state(false);
  let list: HTMLElement;

  const found = $derived.by(() => {
    const run = lab.run;
    if (!run) return [];
    const words = search.toLowerCase().split(/\s+/).filter(Boolean);
    const places = all ? run.events.map((_, place) => place) : run.notable;
    if (words.length === 0) return places;
    return places.filter((place) => {
      const event = run.events[place]!;
      const text = `${event.kind} ${event.text} ${event.why ?? ""}`.toLowerCase();
      return words.every((word) => text.includes(word));
    });
  });
  /** Without a search, the events so far, newest first. With one, all matching events in order. */
  const shown = $derived.by(() => {
    if (search.trim()) return found.slice(0, SHOWN);
    const past = found.filter((place) => place < lab.count);
    return past.slice(-SHOWN).reverse();
  });

  function go(place: number) {
    lab.playing = false;
    lab.seek(lab.run!.events[place]!.at_us);
  }
  $effect(() => {
    void shown[0];
    if (lab.playing) list.scrollTop = 0;
  });
</script>

<div class="events">
  <div class="bar">
    <input
      class="field"
      type="search"
      placeholder="Search events"
      aria-label="Search events"
      data-search
      bind:value={search}
    />
    <label class="small"><input type="checkbox" bind:checked={all} /> heartbeats</label>
  </div>
  <ol bind:this={list}>
    {#each shown as place (place)}
      {const event = $derived(lab.run!.events[place]!)}
      <li>
        <button aria-current={place === lab.count - 1 ? "true" : undefined} onclick={() => go(place)}>
          <span class="small soft figures">{seconds(event.at_us)}</span>
          <span class={{ later: place >= lab.count }}>{event.text}</span>
        </button>
      </li>
    {:else}
      <li class="soft none">
        {search ? "No event of this run has these words." : "Nothing has happened yet."}
      </li>
    {/each}
  </ol>
</div>

<style>
  .events {
    display: flex;
    flex-direction: column;
    min-height: 0;
    height: 100%;
  }
  .bar {
    display: flex;
    align-items: center;
    gap: var(--gap-3);
    padding: var(--gap-2) var(--gap-4);
  }
  .field {
    flex: 1;
  }
  label {
    display: flex;
    align-items: center;
    gap: var(--gap-1);
  }
  ol {
    flex: 1;
    min-height: 0;
    overflow-y: auto;
    padding: 0 var(--gap-2) var(--gap-2);
  }
  li button {
    display: grid;
    grid-template-columns: 4rem 1fr;
    gap: var(--gap-2);
    align-items: baseline;
    width: 100%;
    padding: var(--gap-1) var(--gap-2);
    border: 0;
    border-radius: var(--round);
    background: none;
    text-align: left;
    cursor: pointer;
  }
  li button:hover {
    background: var(--sunken);
  }
  li button[aria-current] {
    font-weight: 600;
  }
  .later {
    color: var(--ink-soft);
  }
  .none {
    padding: var(--gap-2);
  }
</style>
