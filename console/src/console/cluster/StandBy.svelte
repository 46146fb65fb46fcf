<!-- Says so if the member behind the console is a stand-by. -->
<script lang="ts">
  import { POLL_MS } from "../limits.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { seconds } from "../ui/format.ts";
  import Notice from "../ui/Notice.svelte";
  import { readOverview } from "./overview.ts";

  const overview = resource(readOverview, { everyMs: POLL_MS });
  const self = $derived(overview.value?.members.find(({ isSelf }) => isSelf));
</script>

{#if self?.isStandBy}
  <Notice label="Stand-by">
    <strong>
      This is a stand-by{overview.error ? "" : `, ${seconds(self.standby_lag_s)} behind its cluster`}.
    </strong>
    You can read and watch keys here, but not change them.
  </Notice>
{/if}
