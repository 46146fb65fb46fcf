<!-- A line chart. Its legend shows the values under the pointer; the tables beside it have the figures. -->
<script lang="ts">
  import { MediaQuery } from "svelte/reactivity";
  import Plot from "uplot";
  import "uplot/dist/uPlot.min.css";
  import { settings } from "../shell/settings.svelte.ts";

  interface Props {
    title: string;
    x: number[];
    series: { name: string; values: (number | null)[] }[];
    formatX: (value: number) => string;
    formatY: (value: number) => string;
  }
  let { title, x, series, formatX, formatY }: Props = $props();

  /** The colours of base.css, in an order in which neighbours differ most. */
  const COLOURS = [2, 3, 1, 4, 6, 5];
  /** The steps between two labels of the x axis, and the least that it spans. */
  const STEPS = [1, 2, 3, 5, 10, 15, 30, 60, 120, 300, 900, 3600, 86_400];
  const SPAN_MIN = 10;

  const dark = new MediaQuery("prefers-color-scheme: dark");
  const lines = $derived(series.length);
  let host: HTMLElement;
  let legend: HTMLElement;
  let width = $state(0);
  let height = $state(0);
  let pointed = $state<number | null>(null);
  let plot = $state.raw<Plot>();

  function options(): Plot.Options {
    const { color, borderTopColor, fontSize, fontFamily } = getComputedStyle(host);
    const em = parseFloat(fontSize);
    const axis = { stroke: color, font: `${Math.round(em)}px ${fontFamily}`, ticks: { show: false } };
    const line = (_: unknown, index: number) => ({
      stroke: getComputedStyle(legend.children[index]!).color,
      width: 2,
    });
    return {
      width,
      height,
      padding: [em, 2 * em, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false } },
      hooks: { setCursor: [({ cursor }) => void (pointed = cursor.idx ?? null)] },
      scales: {
        x: {
          time: false,
          range: ({ data: [all] }) => [
            all[0] ?? 0,
            Math.max(all[all.length - 1] ?? 0, (all[0] ?? 0) + SPAN_MIN),
          ],
        },
        y: { range: (_plot, _min, max) => [0, max * 1.1 || 1] },
      },
      axes: [
        {
          ...axis,
          size: 2.5 * em,
          gap: em,
          space: 6 * em,
          incrs: STEPS,
          grid: { show: false },
          values: (_, ticks) => ticks.map(formatX),
        },
        {
          ...axis,
          size: 4.5 * em,
          grid: { stroke: borderTopColor, width: 1 },
          values: (_, ticks) => ticks.map(formatY),
        },
      ],
      series: [{}, ...Array.from({ length: lines }, line)],
    };
  }

  // A canvas does not follow the style sheet, so it is made anew for another theme.
  $effect(() => {
    void [settings.theme, dark.current];
    const created = width ? new Plot(options(), undefined, host) : undefined;
    plot = created;
    return () => created?.destroy();
  });
  $effect(() => plot?.setData([x, ...series.map(({ values }) => values)]));
</script>

<section class="card stack">
  <h2>{title}</h2>
  <div
    class="plot soft small"
    role="img"
    aria-label="Chart of {title}"
    bind:this={host}
    bind:clientWidth={width}
    bind:clientHeight={height}
  ></div>
  <ul class="row small figures" bind:this={legend}>
    {#each series as { name, values }, index (index)}
      {const value = $derived(values[pointed ?? -1] ?? null)}
      <li class="term-{COLOURS[index % COLOURS.length]}" hidden={values.every((value) => value === null)}>
        ● {name}{value === null ? "" : `: ${formatY(value)}`}
      </li>
    {/each}
  </ul>
</section>

<style>
  .plot {
    height: 9rem;
    overflow: hidden;
    border-color: var(--line);
  }
  li {
    color: var(--term);
    font-weight: 600;
  }
</style>
