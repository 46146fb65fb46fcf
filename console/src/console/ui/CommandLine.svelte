<!-- A line to paste into a shell. -->
<script lang="ts">
  import Copy from "./Copy.svelte";

  let { command }: { command: string } = $props();
</script>

<div><code>{command}</code><Copy text={command} label="Copy the command" /></div>

<style>
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
    border-radius: var(--round);
    background: var(--sunken);
  }
  code {
    padding: var(--gap-2) var(--gap-3);
    white-space: pre-wrap;
  }
</style>
