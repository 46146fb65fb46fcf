<!-- Creates a partition without a pointer, by choosing a side for each member. -->
<script lang="ts">
  import { onMount } from "svelte";
  import { useLab } from "../context.ts";
  import { ids } from "../quorum.ts";

  const lab = useLab();
  let panel: HTMLElement;

  onMount(() => panel.querySelector("button")?.focus());
</script>

<div id="splitter" class="splitter" bind:this={panel} role="group" aria-label="Split the network">
  <p>Draw a line through the picture, or choose the members of one side:</p>
  <div>
    {#each ids(lab.state!) as id (id)}
      <button class="button" aria-pressed={lab.apart?.includes(id)} onclick={() => lab.choose(id)}>
        {id}
      </button>
    {/each}
    <button class="button main" disabled={!lab.sides} onclick={() => lab.split()}>Split</button>
    <button class="button plain" onclick={() => (lab.apart = null)}>Cancel</button>
  </div>
</div>

<style>
  .splitter {
    display: grid;
    align-content: center;
    gap: var(--gap-1);
    justify-items: center;
    min-height: 4.5rem;
    text-align: center;
  }
  .splitter div {
    display: flex;
    flex-wrap: wrap;
    justify-content: center;
    gap: var(--gap-1);
  }
</style>
