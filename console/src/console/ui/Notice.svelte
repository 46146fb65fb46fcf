<!-- A strip above every page. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  let { label, children }: { label: string; children: Snippet } = $props();
</script>

<section aria-label={label}>{@render children()}</section>

<style>
  section {
    padding: var(--gap-2) min(var(--gap-6), 3vw);
    border-bottom: 1px solid var(--line);
    background: var(--chosen);
  }
</style>
