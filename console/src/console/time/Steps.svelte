<!-- The steps of a restore, which are ticked by groups or one by one. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { size } from "../ui/format.ts";
  import VirtualList from "../ui/VirtualList.svelte";
  import ChangeRow from "./ChangeRow.svelte";
  import type { Step } from "./plan.ts";
  import { effectOf, type Selection } from "./selection.svelte.ts";

  let { steps, selection }: { steps: Step[]; selection: Selection } = $props();

  const WORDS = { created: "Bring back", changed: "Overwrite", deleted: "Delete" };
  const NOTES: Record<string, string> = { newer: "newer", leased: "lease" };
  const WARNINGS: Record<string, string> = {
    newer: "To see the newer values first, close this and refresh.",
    leased: "A live key keeps its lease. A key that comes back has none, so a lock would be held for good.",
  };

  const groups = $derived(selection.groups(steps));
  const rows = $derived(groups.flatMap(({ steps }) => steps));
  let selected = $state(-1);

  const toggle = (index: number) => selection.set([rows[index]!], !selection.has(rows[index]!));

  function pressed(event: KeyboardEvent) {
    if (event.key !== " " || !rows[selected]) return;
    event.preventDefault();
    toggle(selected);
  }
</script>

{#each groups as { name, label, steps } (name)}
  {const ticked = $derived(steps.filter((step) => selection.has(step)).length)}
  <div>
    <label class={{ warn: name in WARNINGS }}>
      <input
        type="checkbox"
        checked={ticked === steps.length}
        indeterminate={ticked > 0 && ticked < steps.length}
        onchange={({ currentTarget }) => selection.set(steps, currentTarget.checked)}
      />
      {label}
    </label>
    {#if WARNINGS[name]}<p class="soft small">{WARNINGS[name]}</p>{/if}
  </div>
{/each}
<div class="card" style:height="clamp(6.25rem, {rows.length * 2 + 0.25}rem, 24vh)">
  <VirtualList
    label="What will happen"
    count={rows.length}
    bind:selected
    attributes={(index) => ({ "aria-checked": selection.has(rows[index]!) })}
    onopen={toggle}
    onkeydown={pressed}
  >
    {#snippet row(index)}
      {const step = $derived(rows[index]!)}
      {const isTicked = $derived(selection.has(step))}
      <span class={["box", { isTicked }]}>
        {#if isTicked}<Icon name="check" />{/if}
      </span>
      <ChangeRow
        key={step.key}
        kind={isTicked ? effectOf(step) : "equal"}
        word={isTicked ? WORDS[effectOf(step)] : "Leave out"}
        note={NOTES[selection.groupOf(step)] ?? (step.value === null ? "" : size(step.value.length))}
      />
    {/snippet}
  </VirtualList>
</div>

<style>
  .card {
    padding: 0;
    overflow: hidden;
  }
  p {
    margin-left: 1.6rem;
  }
  .box {
    display: grid;
    flex: none;
    place-content: center;
    width: 0.9rem;
    height: 0.9rem;
    border: 1px solid var(--line-strong);
    border-radius: 0.15rem;
  }
  .box :global(svg) {
    scale: 0.7;
  }
  .isTicked {
    border-color: var(--ink);
    background: var(--ink);
    color: var(--surface);
  }
</style>
