<!-- A key in a row. If it is long it is cut at its beginning, which it shares with its neighbours. -->
<script lang="ts">
  import { show, type Bytes } from "../api/bytes.ts";

  let { key }: { key: Bytes } = $props();
</script>

<span class="mono cut" title={show(key)}><bdi dir="ltr">{show(key)}</bdi></span>

<style>
  span {
    flex: 3;
    direction: rtl;
    text-align: left;
  }
</style>
