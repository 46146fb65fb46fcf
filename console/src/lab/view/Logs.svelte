<!-- The logs, with a row for each member and a column for each index. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { useLab } from "../context.ts";
  import { ids, leaderOf } from "../quorum.ts";
  import type { Cell, NodeState } from "../trace.ts";
  import { cellMeaning, entryText, termClass } from "./words.ts";

  const lab = useLab();
  const cluster = $derived(lab.state!);
  let width = $state(800);
  /** The number of hidden columns after the last visible one; 0 follows the newest. */
  let behind = $state(0);

  const members = $derived(ids(cluster));
  const leader = $derived(cluster.nodes[leaderOf(cluster)]);
  const last = $derived(Math.max(1, ...members.map((id) => lastOf(cluster.nodes[id]!))));
  const room = $derived(Math.max(2, Math.floor((width - 92) / 68)));
  const end = $derived(Math.max(Math.min(last, room), last - behind));
  const columns = $derived(
    Array.from({ length: Math.min(room, end) }, (_, place) => Math.max(1, end - room + 1) + place),
  );

  function lastOf(node: NodeState) {
    return node.log.at(-1)?.index ?? node.snapshot.index;
  }
  function cellAt(node: NodeState, index: number) {
    return node.log[index - node.first];
  }
  function stage(node: NodeState, cell: Cell) {
    if (cell.index > node.synced) return "memory";
    if (cell.index > node.commit) return "disk";
    return cell.index > node.applied ? "committed" : "applied";
  }
  const meaning = {
    memory: "not on disk yet",
    disk: "on disk, not committed",
    committed: "committed",
    applied: "committed and applied",
  };
  function text(cell: Cell) {
    return entryText(cell.label) || (cell.kind === "empty" ? "–" : cell.kind);
  }
  /** An example of each kind of entry in view that does not explain itself. */
  const examples = $derived.by(() => {
    const cells = columns.flatMap((index) => members.map((id) => cellAt(cluster.nodes[id]!, index)));
    return ["config", "empty"].flatMap((kind) => cells.find((cell) => cell?.kind === kind) ?? []);
  });
</script>

<section class="logs" aria-label="Logs" bind:clientWidth={width}>
  <div class="bar">
    <ul class="legend small soft" aria-hidden="true">
      <li><span class="cell term-0 memory"></span>in memory</li>
      <li><span class="cell term-0 disk"></span>on disk</li>
      <li><span class="cell term-0 committed"></span>committed</li>
      <li><span class="cell term-0 applied"></span>applied</li>
      {#if leader}<li><span class={["match", termClass(leader.term)]}></span>what the leader knows</li>{/if}
    </ul>
    {#if last > room}
      <div class="turn">
        <button
          class="button plain icon"
          aria-label="Earlier entries"
          disabled={end <= room}
          onclick={() => (behind = Math.min(last - room, behind + room))}
        >
          <Icon name="back" />
        </button>
        <button
          class="button plain icon"
          aria-label="Later entries"
          disabled={behind === 0}
          onclick={() => (behind = Math.max(0, behind - room))}
        >
          <Icon name="next" />
        </button>
      </div>
    {/if}
  </div>
  <table>
    <thead>
      <tr>
        <th scope="col"><span class="unseen">Member</span></th>
        {#each columns as index (index)}<th scope="col" class="small soft">{index}</th>{/each}
      </tr>
    </thead>
    <tbody>
      {#each members as id (id)}
        {const node = $derived(cluster.nodes[id]!)}
        {const progress = $derived(leader?.progress?.[id])}
        <tr class={{ gone: node.state !== "up" }}>
          <th scope="row">Node {id}</th>
          {#each columns as index (index)}
            {const cell = $derived(cellAt(node, index))}
            <td>
              {#if cell}
                {const how = $derived(stage(node, cell))}
                <div
                  class={["cell", termClass(cell.term), how]}
                  title="Entry {index}, term {cell.term}: {cellMeaning(cell)}; {meaning[how]}"
                >
                  {text(cell)}<span class="unseen">, term {cell.term}, {meaning[how]}</span>
                </div>
              {:else if index < node.first}
                <div class="cell cut" title="Dropped: its result is in the snapshot">
                  {index === node.snapshot.index ? "snapshot" : ""}
                </div>
              {/if}
              {#if progress && progress.match === index && leader?.leader !== id}
                <span
                  class={["match", termClass(leader!.term)]}
                  title="The leader knows that node {id} has this"
                ></span>
              {/if}
              {#if progress && progress.next === index && progress.next > progress.match + 1 && leader?.leader !== id}
                <span class={["next", termClass(leader!.term)]} title="The leader sends this next"></span>
              {/if}
            </td>
          {/each}
        </tr>
      {/each}
    </tbody>
  </table>
  <dl class="legend small soft">
    {#each examples as cell (cell.kind)}
      <div>
        <dt>{text(cell)}</dt>
        <dd>{cellMeaning(cell)}</dd>
      </div>
    {/each}
  </dl>
</section>

<style>
  section {
    min-width: 0;
    overflow-x: clip;
  }
  .bar,
  .legend,
  .turn {
    display: flex;
    align-items: center;
  }
  .bar {
    justify-content: space-between;
    min-height: var(--touch);
  }
  .legend {
    flex-wrap: wrap;
    gap: 0 var(--gap-4);
  }
  dl {
    min-height: 1lh;
    margin-top: var(--gap-1);
  }
  dt {
    font-weight: 700;
  }
  .legend > * {
    display: flex;
    align-items: center;
    gap: var(--gap-1);
  }
  .legend .cell {
    width: 1.25rem;
    height: 0.875rem;
  }
  table {
    border-spacing: 0;
    table-layout: fixed;
  }
  th {
    padding: 0;
    font-weight: 400;
  }
  th[scope="row"] {
    width: 68px;
    text-align: left;
    font-weight: 600;
    white-space: nowrap;
  }
  td {
    height: 33px;
  }
  td,
  th[scope="col"]:not(:first-child) {
    position: relative;
    width: 68px;
    min-width: 68px;
    padding: 0 4px 7px 0;
    text-align: center;
  }
  th[scope="col"] {
    padding-bottom: 2px;
  }
  .cell {
    width: 64px;
    height: 1.625rem;
    overflow: hidden;
    padding: 0 2px;
    border: 2px solid var(--term);
    border-radius: 3px;
    background: var(--surface);
    font-size: var(--small);
    font-weight: 600;
    line-height: calc(1.625rem - 4px);
    text-overflow: ellipsis;
    white-space: nowrap;
    text-align: center;
  }
  .memory {
    border-style: dashed;
  }
  .disk {
    background: color-mix(in srgb, var(--term) 14%, var(--surface));
  }
  .committed {
    background: color-mix(in srgb, var(--term) 38%, var(--surface));
  }
  .applied {
    background: var(--term);
    color: var(--on-term);
  }
  .cut {
    border: 0;
    background: var(--sunken);
    color: var(--ink-soft);
    font-weight: 400;
  }
  .match,
  .next {
    width: 12px;
    height: 6px;
    background: var(--term);
    clip-path: polygon(50% 0, 100% 100%, 0 100%);
  }
  .next {
    clip-path: polygon(50% 0, 100% 100%, 80% 100%, 50% 40%, 20% 100%, 0 100%);
  }
  td .match,
  td .next {
    position: absolute;
    bottom: 0;
    left: calc(50% - 8px);
  }
  .gone {
    opacity: 0.55;
  }
</style>
