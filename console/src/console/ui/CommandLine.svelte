<!-- A line to paste into a shell; nothing if there is none. -->
<script lang="ts">
  import Copy from "./Copy.svelte";

  let { command }: { command: string | undefined } = $props();
</script>

{#if command}
  {const isLong = $derived(/.{400}/.test(command))}
  {const hasLines = $derived(command.includes("\n"))}
  <div>
    <!-- svelte-ignore a11y_no_noninteractive_tabindex (what scrolls must be reachable by keyboard) -->
    <code class={{ isLong: isLong && !hasLines, hasLines }} tabindex={isLong || hasLines ? 0 : undefined}>
      {command}
    </code>
    <Copy text={command} label="Copy the command" />
  </div>
{/if}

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
  .hasLines {
    overflow: auto;
    white-space: pre;
  }
  .isLong {
    max-height: 3.5lh;
    overflow: auto;
  }
</style>
