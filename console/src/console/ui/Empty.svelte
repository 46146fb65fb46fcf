<!-- Says why there is nothing to see, with a line that changes it. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import CommandLine from "./CommandLine.svelte";

  let { title, command, children }: { title: string; command?: string | undefined; children?: Snippet } =
    $props();
</script>

<div class="stack">
  <h2>{title}</h2>
  {#if children}<div class="soft">{@render children()}</div>{/if}
  <CommandLine {command} />
</div>

<style>
  .stack {
    width: min(44rem, 100%);
    margin: 0 auto;
    padding: 3rem var(--gap-4);
    overflow-wrap: anywhere;
  }
</style>
