<!-- A chart over time, which gains a point whenever the readings are replaced. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { SAMPLES_MAX } from "../limits.ts";
  import { clock } from "../ui/format.ts";
  import Chart from "./Chart.svelte";

  type Readings = { name: string; value: number | null }[];
  let { title, readings, format }: { title: string; readings: Readings; format: (value: number) => string } =
    $props();
  let samples = $state.raw<{ unixS: number; readings: Readings }[]>([]);

  $effect.pre(() => {
    samples = [...untrack(() => samples), { unixS: Date.now() / 1000, readings }].slice(-SAMPLES_MAX);
  });

  const valuesOf = (name: string) =>
    samples.map((sample) => sample.readings.find((reading) => reading.name === name)?.value ?? null);
</script>

<Chart
  {title}
  x={samples.map(({ unixS }) => unixS)}
  series={readings.map(({ name }) => ({ name, values: valuesOf(name) }))}
  formatX={(unixS) => clock(unixS * 1000)}
  formatY={format}
/>
