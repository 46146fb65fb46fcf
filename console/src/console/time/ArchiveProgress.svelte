<!-- The progress of the member, while a call waits for it to restore a revision from the archive. -->
<script lang="ts" module>
  import { onRestoring } from "../api/client.ts";
  import type { Restoring } from "../api/errors.ts";

  let restoring = $state.raw<Restoring>();
  onRestoring((now) => (restoring = now));
</script>

<script lang="ts">
  import Bar from "../ui/Bar.svelte";
  import Notice from "../ui/Notice.svelte";

  /** With `plain` it is a line in a dialog, not a strip above the page. */
  let { plain = false }: { plain?: boolean } = $props();
</script>

{#snippet progress({ revision, percent }: Restoring)}
  <strong>Reading revision {revision} from the archive</strong>
  <Bar share={percent / 100} text="{percent} %" />
{/snippet}

{#if restoring && plain}
  <p class="row" role="status">{@render progress(restoring)}</p>
{:else if restoring}
  <Notice label="Archive">
    <p class="row" role="status">
      {@render progress(restoring)}
      <span class="soft small">The live keys do not change.</span>
    </p>
  </Notice>
{/if}
