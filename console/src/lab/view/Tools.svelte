<!-- The actions on the whole cluster. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { useLab } from "../context.ts";
  import { ids, leaderOf } from "../quorum.ts";
  import type { Deed } from "../trace.ts";

  const lab = useLab();
  const cluster = $derived(lab.state!);
  const members = $derived(ids(cluster));
  const chosen = $derived(lab.selected && "member" in lab.selected ? lab.selected.member : 0);
  const through = $derived(
    chosen || leaderOf(cluster) || members.find((id) => cluster.nodes[id]!.state === "up") || members[0]!,
  );
  const value = $derived(lab.fresh);
  const free = $derived(
    [1, 2, 3, 4, 5, 6, 7].find((id) => !cluster.nodes[id] || cluster.nodes[id].state === "absent"),
  );

  function act(deed: Deed) {
    void lab.act(deed);
    if (!lab.still) lab.playing = true;
  }
</script>

<div class="tools" role="toolbar" aria-label="The whole cluster">
  <button
    class="button"
    data-tool="write"
    title="A client writes through node {through}"
    onclick={() => act({ do: "write", node: through, key: "x", value })}
  >
    <Icon name="write" /><span>Write x={value} <span class="more">through node {through}</span></span>
  </button>
  <button
    class={["button", { main: lab.apart }]}
    data-tool="split"
    aria-expanded={lab.apart !== null}
    aria-controls="splitter"
    onclick={() => (lab.apart = lab.apart ? null : [])}
  >
    <Icon name="split" />Partition
  </button>
  <button
    class="button"
    data-tool="heal"
    disabled={cluster.links.length === 0}
    onclick={() => act({ do: "heal" })}
  >
    <Icon name="heal" />Heal
  </button>
  <button
    class="button"
    data-tool="add"
    disabled={!free}
    title="It begins as a learner: without a vote"
    onclick={() => act({ do: "add", node: free!, learner: true })}
  >
    <Icon name="plus" /><span>Add <span class="more">a member</span></span>
  </button>
</div>

<style>
  .tools {
    display: flex;
    flex-wrap: wrap;
    gap: var(--gap-2);
  }
  .button {
    padding: 0 var(--gap-3) 0 var(--gap-2);
  }
  @media (max-width: 48rem) {
    .more,
    .button > :global(svg) {
      display: none;
    }
    .button {
      padding: 0 var(--gap-3);
    }
  }
</style>
