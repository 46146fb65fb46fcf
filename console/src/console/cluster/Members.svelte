<!-- The health of the cluster: its quorum, what to mend, and each member. -->
<script lang="ts">
  import { POLL_MS } from "../limits.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import AddMember from "./AddMember.svelte";
  import Advice from "./Advice.svelte";
  import Latency from "./Latency.svelte";
  import MemberTable from "./MemberTable.svelte";
  import { readOverview } from "./overview.ts";
  import Quorum from "./Quorum.svelte";

  const overview = resource(readOverview, { everyMs: POLL_MS });
</script>

<Frame title="Members">
  {#snippet tools()}
    {#if session.isRoot && overview.value}<AddMember
        members={overview.value.members}
        changed={overview.reload}
      />{/if}
  {/snippet}
  <!-- An old report is not shown: it would call a cluster healthy of which nothing is known. -->
  {#if overview.error}
    <Problem error={overview.error} />
  {:else if overview.value}
    {const { members } = $derived(overview.value)}
    <Quorum {members} />
    <MemberTable {members} changed={overview.reload} />
    <Advice overview={overview.value} changed={overview.reload} />
    <Latency {members} />
  {:else}
    <p class="soft" aria-busy="true">Asking the members…</p>
  {/if}
</Frame>
