<!-- The line icons, drawn on a grid of 20. They are decoration: each button also has a label. -->
<script lang="ts" module>
  const paths = {
    play: "M6 4v12l10-6z",
    pause: "M6.500 4v12M13.500 4v12",
    next: "M5 5l6 5-6 5zM14.500 5v10",
    back: "M15 5l-6 5 6 5zM5.500 5v10",
    undo: "M4 8h8a4 4 0 0 1 0 8H8M4 8l3.500-3.500M4 8l3.500 3.500",
    link: "M8.500 11.500a3 3 0 0 0 4.200 0l2.600-2.600a3 3 0 0 0-4.200-4.200l-1 1M11.500 8.500a3 3 0 0 0-4.200 0l-2.600 2.600a3 3 0 0 0 4.200 4.200l1-1",
    close: "M5 5l10 10M15 5L5 15",
    check: "M4 10.500l4 4 8-9",
    split: "M10 2.500v3M10 8.500v3M10 14.500v3M6 6L2.500 10 6 14M14 6l3.500 4-3.500 4",
    heal: "M3 10h14M6 6.500L2.500 10 6 13.500M14 6.500l3.500 3.500-3.500 3.500",
    plus: "M10 4v12M4 10h12",
    write: "M4 16l1-4 8.500-8.500 3 3L8 15z",
    list: "M4 5.500h12M4 10h12M4 14.500h8",
    help: "M7 7.500a3 3 0 1 1 4.200 2.700c-.8.400-1.200 1-1.200 1.800M10 15v.200",
    tree: "M3 4h8M6 4v11.500h3M6 10h3M12 10h5M12 15.500h5",
    search: "M9 3.500a5.500 5.500 0 1 0 0 11 5.500 5.500 0 0 0 0-11zM13 13l4 4",
    clock: "M10 3a7 7 0 1 0 0 14 7 7 0 0 0 0-14zM10 6v4l3 2",
    archive: "M3 4h14v4H3zM4.500 8v8h11V8M8.500 11h3",
    key: "M6.500 10a3.500 3.500 0 1 0 0 7 3.500 3.500 0 0 0 0-7zM9 11l7.500-7.500M14 6l2.500 2.500",
    folder: "M3 5h5l2 2h7v9H3z",
    copy: "M7.500 7.500h9v9h-9zM12.500 4.500v-1h-9v9h1",
    download: "M10 3v10M6 9l4 4 4-4M4 16.500h12",
    trash: "M4 6h12M8 6V3.500h4V6M5.500 6l.7 10.500h7.600L14.500 6",
    right: "M8 5l5 5-5 5",
    down: "M5 8l5 5 5-5",
    pulse: "M2.500 10H6l2.500-6 3 12 2.500-6h3.500",
    hourglass: "M5.500 3h9v2.500l-9 9V17h9v-2.500l-9-9z",
    lock: "M5 9h10v8H5zM7 9V6a3 3 0 0 1 6 0v3",
    members:
      "M10 2.500a2.500 2.500 0 1 0 .01 0zM4.500 12a2.500 2.500 0 1 0 .01 0zM15.500 12a2.500 2.500 0 1 0 .01 0zM8.500 7.500L6 12M11.500 7.500L14 12M7 14.500h6",
    sliders: "M3 6h14M3 14h14M7 3.500v5M13 11.500v5",
    chart: "M4.500 16v-5M10 16V4M15.500 16V8",
    user: "M10 3a3.200 3.200 0 1 0 .01 0zM4 17c0-6 12-6 12 0",
    flask: "M7 3h6M8.300 3v5L4 17h12l-4.300-9V3M6 13h8",
    crown: "M4 15L3 6l4 3.500L10 4l3 5.500L17 6l-1 9z",
    leave: "M8 4H4v12h4M8.500 10H17M13.500 6.500L17 10l-3.500 3.500",
  };
  export type IconName = keyof typeof paths;
</script>

<script lang="ts">
  let { name }: { name: IconName } = $props();
</script>

<svg viewBox="0 0 20 20" width="18" height="18" aria-hidden="true"><path d={paths[name]} /></svg>

<style>
  svg {
    flex: none;
  }
  path {
    fill: none;
    stroke: currentColor;
    stroke-width: 1.8;
    stroke-linecap: round;
    stroke-linejoin: round;
  }
</style>
