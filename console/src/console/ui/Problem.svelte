<!-- An error with its cause and remedy; nothing if there is none. -->
<script lang="ts">
  import { explain } from "../api/errors.ts";

  let { error, retry, dismiss }: { error: unknown; retry?: () => void; dismiss?: () => void } = $props();
</script>

{#if error}
  {const { cause, remedy } = $derived(explain(error))}
  <div class="row" role="alert" tabindex="-1">
    <p><strong class="bad">{cause}</strong> {remedy}</p>
    {#if retry}<button type="button" class="button" onclick={retry}>Try again</button>{/if}
    {#if dismiss}<button type="button" class="button" onclick={dismiss}>Dismiss</button>{/if}
  </div>
{/if}

<style>
  div {
    padding: var(--gap-2) var(--gap-3);
    border: 1px solid var(--broken);
    border-radius: var(--round);
    outline: none;
    background: var(--surface);
  }
  p {
    flex: 1 1 14rem;
    overflow-wrap: anywhere;
  }
</style>
