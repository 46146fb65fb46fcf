<script lang="ts">
  import { useLab } from "../context.ts";
  import { KEYS } from "../keys.ts";

  const lab = useLab();
</script>

<div class="columns">
  <section>
    <h3>What you see</h3>
    <p>
      Each disc is a server of one cluster. They run the consensus core of Tenet, the same code that serves a
      real cluster; only time, network and disks are simulated.
    </p>
    <p>
      <strong>Colour is the term.</strong> Each election begins a new term. The full disc with the crown leads;
      rings follow; a broken ring asks for votes.
    </p>
    <p>
      <strong>The arc around a member</strong> is its patience. Every message of the leader winds it up again.
    </p>
    <p>
      <strong>The ring in the middle</strong> counts a decision: who has voted, or who has the newest entry on disk.
      More than half must.
    </p>
    <p>
      <strong>The logs</strong> have a row for each member. Besides writes they hold changes of the members: “voter
      1” makes node 1 a voting member, which is how every cluster begins. A new leader starts with an empty entry,
      “–”.
    </p>
    <p>
      <strong>You may act at any moment, in the past too.</strong> What followed there is replaced by what follows
      now, and Undo brings it back. The address of the page is always a link to what you see.
    </p>
  </section>
  <section>
    <h3>Keys</h3>
    <dl>
      {#each KEYS as [keys, what] (keys)}
        <dt><kbd>{keys}</kbd></dt>
        <dd>{what}</dd>
      {/each}
    </dl>
    <label><input type="checkbox" bind:checked={lab.letters} /> letters and digits are commands</label>
  </section>
</div>

<style>
  .columns {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(17rem, 1fr));
    gap: var(--gap-6);
  }
  section {
    display: grid;
    align-content: start;
    gap: var(--gap-3);
  }
  dl {
    display: grid;
    grid-template-columns: auto 1fr;
    gap: var(--gap-1) var(--gap-3);
  }
  kbd {
    font: inherit;
    font-weight: 700;
    white-space: nowrap;
  }
</style>
