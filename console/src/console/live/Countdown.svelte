<!-- The time that a lease has left, as a bar and in words. -->
<script lang="ts" module>
  import { createSubscriber } from "svelte/reactivity";
  import { FRAME_MS } from "../limits.ts";

  // One timer serves all countdowns.
  const everyFrame = createSubscriber((update) => {
    const timer = setInterval(update, FRAME_MS);
    return () => clearInterval(timer);
  });
</script>

<script lang="ts">
  import Bar from "../ui/Bar.svelte";
  import { duration } from "../ui/format.ts";
  import type { Lease } from "./leases.ts";

  let { lease }: { lease: Lease } = $props();
  const leftMs = $derived.by(() => {
    everyFrame();
    return Math.ceil((lease.deadline - performance.now()) / 1000) * 1000;
  });
</script>

<span role="timer">
  <Bar share={leftMs / lease.grantedMs} text={leftMs > 0 ? duration(leftMs) : "ending"} />
</span>
