<!-- A key as the heading of a pane. -->
<script lang="ts">
  import { show, type Bytes } from "../api/bytes.ts";
  import Copy from "../ui/Copy.svelte";
  import { abridge } from "../ui/format.ts";

  let { key }: { key: Bytes } = $props();
</script>

<div>
  <h2 class="mono">{abridge(show(key))}</h2>
  <Copy text={show(key)} label="Copy the key" />
</div>

<style>
  div {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
  }
  h2 {
    font-size: 1rem;
    text-wrap: wrap;
  }
</style>
