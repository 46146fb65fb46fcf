<!-- A list beside what is chosen in it; on a narrow screen, above it. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  let { head, list, children }: { head: Snippet; list: Snippet; children: Snippet } = $props();
</script>

<div class="panes">
  <div class="card list">
    <div class="row apart small head">{@render head()}</div>
    {@render list()}
  </div>
  <section class="card" aria-label="Details">{@render children()}</section>
</div>

<style>
  .panes {
    display: grid;
    flex: 1 1 0;
    grid-template: minmax(0, 1fr) / minmax(0, 5fr) minmax(0, 7fr);
    gap: var(--gap-4);
    min-height: 20rem;
  }
  .card {
    position: relative;
    display: flex;
    flex-direction: column;
    overflow: auto;
  }
  .list {
    padding: 0;
  }
  /* The rows end above the round corners. Clipping them there would cost a mask in each frame. */
  .list:has(> :global([tabindex])) {
    padding-bottom: var(--round);
    overflow: visible;
  }
  .head {
    flex: none;
    min-height: 2.75rem;
    padding: var(--gap-1) var(--gap-3);
    border-bottom: 1px solid var(--line);
  }
  section {
    gap: var(--gap-3);
  }
  @media (max-width: 60rem) {
    .panes {
      flex: none;
      grid-template: 40vh auto / minmax(0, 1fr);
      padding-bottom: var(--gap-4);
    }
  }
</style>
