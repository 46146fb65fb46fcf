<!-- A table that scrolls sideways where it does not fit. A column without a name holds buttons. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  let { label, columns, children }: { label: string; columns: string[]; children: Snippet } = $props();
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (what scrolls must be reachable by keyboard) -->
<div role="group" aria-label={label} tabindex="0">
  <table aria-label={label}>
    <thead>
      <tr>
        {#each columns as column, index (index)}
          <th scope="col"><span class={{ unseen: !column }}>{column || "Actions"}</span></th>
        {/each}
      </tr>
    </thead>
    <tbody>{@render children()}</tbody>
  </table>
</div>

<style>
  div {
    position: relative;
    overflow-x: auto;
  }
</style>
