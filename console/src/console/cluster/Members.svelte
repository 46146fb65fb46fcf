<!-- The health of the cluster: its quorum, what to mend, and each member. -->
<script lang="ts">
  import Sheet from "../../design/Sheet.svelte";
  import { unreachable } from "../api/errors.ts";
  import { POLL_MS } from "../limits.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { session, tenet } from "../shell/session.svelte.ts";
  import { useStatus } from "../shell/status.ts";
  import CommandLine from "../ui/CommandLine.svelte";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import AddMember from "./AddMember.svelte";
  import Advice from "./Advice.svelte";
  import Backup from "./Backup.svelte";
  import Latency from "./Latency.svelte";
  import MemberTable from "./MemberTable.svelte";
  import { readOverview } from "./overview.ts";
  import Quorum from "./Quorum.svelte";
  import { identities } from "./start.ts";
  import StartLine from "./StartLine.svelte";

  const overview = resource(readOverview, { everyMs: POLL_MS });
  const status = useStatus();
  const error = $derived(overview.error ?? (status().isReachable ? undefined : unreachable()));
  const isStandBy = $derived(overview.value?.members.some(({ isSelf, isStandBy }) => isSelf && isStandBy));
  /** The id of the member whose start line is shown. */
  let starting = $state("");
  const added = $derived(overview.value?.members.find(({ id }) => id === starting));

  function onadded(id: string) {
    starting = id;
    overview.reload();
  }
</script>

<Frame title="Members">
  {#snippet tools()}
    {#if session.isRoot && overview.value && !isStandBy}<AddMember
        members={overview.value.members}
        {onadded}
      />{/if}
  {/snippet}
  <!-- An old report is not shown: it would call a cluster healthy of which nothing is known. -->
  {#if error}
    <Problem {error} />
  {:else if overview.value}
    {const { members, alarms = [] } = $derived(overview.value)}
    {#if isStandBy}
      <section class="card stack">
        <h2>This member follows an archive</h2>
        <p class="soft">It is not part of a cluster. If its cluster is lost, this makes it a new one:</p>
        <CommandLine command={tenet("backup promote")} />
      </section>
    {:else}
      <Quorum {members} {alarms} />
    {/if}
    <MemberTable {members} changed={overview.reload} onstart={(id) => (starting = id)} />
    {#if !isStandBy}<Backup {members} />{/if}
    <Advice overview={overview.value} changed={overview.reload} />
    <Latency {members} />
  {:else}
    <p class="soft" aria-busy="true">Asking the members…</p>
  {/if}
</Frame>

<Sheet
  title="Now start {identities.get(starting)?.name || 'the new member'}"
  bind:open={() => added !== undefined, () => (starting = "")}
>
  {#if added}<StartLine {added} members={overview.value!.members} />{/if}
</Sheet>
