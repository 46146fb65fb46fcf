<!-- Charts of the members' disks since their start, and of the network since the page was opened. -->
<script lang="ts">
  import { count, duration, micros } from "../ui/format.ts";
  import Chart from "./Chart.svelte";
  import type { Member } from "./overview.ts";
  import Trend from "./Trend.svelte";

  let { members }: { members: Member[] } = $props();

  const buckets = $derived(members.find(({ syncs }) => syncs)?.syncs ?? []);
  const disks = $derived(
    members.map(({ name, syncs = [] }) => {
      const counts = syncs.map((bucket) => Number(bucket.count ?? 0));
      const all = counts.reduce((sum, number) => sum + number, 0);
      return { name, values: buckets.map((_, index) => (all ? (100 * (counts[index] ?? 0)) / all : null)) };
    }),
  );
  const trips = $derived(
    members.map(({ name, round_trip_us }) => ({
      name,
      value: round_trip_us ? Number(round_trip_us) / 1000 : null,
    })),
  );
  const bound = (index: number) =>
    index < buckets.length - 1 ? `≤ ${micros(buckets[index]?.le_us)}` : "more";
</script>

<div class="beside">
  <Chart
    title="Disk: syncs of the WAL by duration"
    x={buckets.map((_, index) => index)}
    series={disks}
    formatX={bound}
    formatY={(share) => `${count(share)} %`}
  />
  {#if members.length > 1}
    <Trend
      title="Network: round trips from {members.find(({ isSelf }) => isSelf)?.name}"
      readings={trips}
      format={duration}
    />
  {/if}
</div>
