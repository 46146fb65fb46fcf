<!-- One row for each member, with what root can do to it. A dash stands for what is not known. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { session } from "../shell/session.svelte.ts";
  import Change from "../ui/Change.svelte";
  import { duration, hexId, micros, plural, seconds, size } from "../ui/format.ts";
  import Table from "../ui/Table.svelte";
  import { makeLeader, promote, remove } from "./changes.ts";
  import type { Member } from "./overview.ts";

  interface Props {
    members: Member[];
    changed: () => void;
    /** Shows the line that starts a member. */
    onstart: (id: string) => void;
  }
  let { members, changed, onstart }: Props = $props();

  const COLUMNS = ["Member", "Role", "Lag", "Version", "Data", "Disk p99", "Round trip", "Up for"];
  const hasActions = $derived(session.isRoot && !members.some(({ isStandBy }) => isStandBy));
</script>

<div class="card">
  <Table label="Members" columns={hasActions ? [...COLUMNS, ""] : COLUMNS}>
    {#each members as member (member.id)}
      {const { name, status } = $derived(member)}
      <tr>
        <th scope="row">
          {name} <span class="soft small">{member.member.name ? hexId(member.id) : "never started"}</span>
          <div class="soft small">{(member.member.clientURLs ?? member.member.peerURLs).join(" ")}</div>
        </th>
        <td>
          <span class={["badge", { good: member.isLeader, bad: !member.isUp }]}>{member.role}</span>
        </td>
        <td class="number">
          {#if member.isStandBy}{seconds(member.standby_lag_s)}{:else}{status?.header
              ? plural(member.behind, "entry", "entries")
              : "–"}{/if}
        </td>
        <td class="number">{status?.version ?? "–"}</td>
        <td class="number">{status?.header ? size(status.dbSizeInUse) : "–"}</td>
        <td class="number">{micros(member.sync_p99_us)}</td>
        <td class="number">{member.isSelf ? "this member" : micros(member.round_trip_us)}</td>
        <td class="number">{member.uptime_s ? duration(Number(member.uptime_s) * 1000) : "–"}</td>
        {#if hasActions}
          <td class="actions">
            {#if !member.member.name}
              <button class="button" aria-label="How to start {name}" onclick={() => onstart(member.id)}>
                How to start
              </button>
            {:else if !member.isVoter}
              <Change label="Promote {name}" onclick={() => promote(member).then(changed)}>Promote</Change>
            {:else if member.isUp && !member.isLeader}
              <Change plain label="Make leader: {name}" onclick={() => makeLeader(member).then(changed)}>
                Make leader
              </Change>
            {/if}
            <Change plain label="Remove {name}" onclick={() => remove(member).then(changed)}>
              <Icon name="trash" />
            </Change>
          </td>
        {/if}
      </tr>
    {/each}
  </Table>
</div>

<style>
  .card {
    padding-block: var(--gap-1);
  }
  th {
    min-width: 12rem;
  }
  .soft {
    font-weight: 400;
  }
</style>
