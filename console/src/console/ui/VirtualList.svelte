<!-- A list of any length, of which only the rows in view exist. It is one stop for the Tab key. -->
<script lang="ts">
  import { onMount, untrack, type Snippet } from "svelte";
  import type { HTMLAttributes } from "svelte/elements";
  import { on } from "svelte/events";
  import { LIST_SLOTS_MAX } from "../limits.ts";
  import { ordered, recycled, type Cell } from "./recycle.ts";
  import { Rows } from "./rows.svelte.ts";

  interface Props {
    count: number;
    label: string;
    /** The row with the cursor, or -1. */
    selected?: number;
    role?: "listbox" | "tree";
    row: Snippet<[number]>;
    attributes?: (index: number) => HTMLAttributes<HTMLDivElement>;
    /** Called for a click and for Enter. */
    onopen?: (index: number) => void;
    /** Called with the first and the last row that exist. */
    onrange?: (first: number, last: number) => void;
    /** Gets each key first, and keeps it with `preventDefault`. */
    onkeydown?: (event: KeyboardEvent) => void;
  }
  let {
    count,
    label,
    selected = $bindable(-1),
    role = "listbox",
    row,
    attributes,
    onopen,
    onrange,
    onkeydown,
  }: Props = $props();

  const id = $props.id();
  const rows = new Rows();
  let element: HTMLElement;
  let height = $state(0);
  let viewHeight = $state(0);
  const shown = $derived(rows.slots.map((slot) => slot + rows.shift).filter((index) => index < count));
  // New elements cost most of a frame. At rest they are put in order, which screen readers follow.
  let before: Cell[] = [];
  const cells = $derived((before = (rows.isRolling ? recycled : ordered)(before, shown)));
  const first = $derived(shown[0]);
  const last = $derived(shown.at(-1));

  export const scrollTo = (index: number) => untrack(() => rows.reveal(index));
  export const focus = () => element.focus();

  onMount(() => rows.mount(element));
  $effect(() => {
    const size = [count, height] as const;
    if (height) untrack(() => rows.resize(...size));
  });
  $effect(() => {
    if (first !== undefined && last !== undefined) untrack(() => onrange?.(first, last));
  });

  // The cursor stays in view when the list makes space for the details of its row.
  $effect(() => {
    if (viewHeight) untrack(() => selected >= 0 && rows.reveal(selected));
  });

  function pressed(event: KeyboardEvent) {
    onkeydown?.(event);
    if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey || !count) return;
    const page = Math.floor(rows.page);
    const step = {
      ArrowDown: 1,
      j: 1,
      ArrowUp: -1,
      k: -1,
      PageDown: page,
      PageUp: -page,
      End: count,
      Home: -count,
    }[event.key];
    if (step) {
      const next = Math.max(0, Math.min(count - 1, selected + step));
      selected = next;
      scrollTo(next);
    } else if (event.key === "Enter" && selected >= 0) onopen?.(selected);
    else return;
    event.preventDefault();
  }

  function clicked(index: number) {
    selected = index;
    onopen?.(index);
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (both roles are interactive) -->
<div
  class={["list", { rolling: rows.isRolling }]}
  {role}
  tabindex="0"
  aria-label={label}
  aria-activedescendant={shown.includes(selected) ? `${id}-${selected}` : undefined}
  bind:this={element}
  bind:clientHeight={viewHeight}
  onkeydown={pressed}
  {@attach (list) => on(list, "wheel", () => (rows.isGliding = true), { passive: true })}
  ontouchmove={() => (rows.isGliding = true)}
  onmousedown={() => (rows.isGliding = false)}
  onscrollend={() => rows.settle()}
>
  <div class="gauge" bind:offsetHeight={height}></div>
  <div style:height="{Math.min(count, LIST_SLOTS_MAX) * height}px">
    {#each cells as { key, index } (key)}
      <div
        id="{id}-{index}"
        class="item"
        role={role === "tree" ? "treeitem" : "option"}
        aria-selected={index === selected}
        aria-posinset={index + 1}
        aria-setsize={count}
        style:top="{(index - rows.shift) * height}px"
        onclick={() => clicked(index)}
        {...attributes?.(index)}
      >
        {@render row(index)}
      </div>
    {/each}
  </div>
</div>

<style>
  .list {
    position: relative;
    flex: 1 1 0;
    height: 100%;
    min-height: 6rem;
    overflow: hidden auto;
    /* What is opaque scrolls without being blended. */
    background: var(--surface);
    overflow-anchor: none;
    outline-width: 2px;
    outline-offset: -2px;
    contain: strict;
  }
  .gauge,
  .item {
    position: absolute;
    height: 2rem;
  }
  .item {
    display: flex;
    align-items: center;
    gap: var(--gap-2);
    width: 100%;
    padding: 0 var(--gap-3);
    white-space: nowrap;
    cursor: pointer;
    contain: strict;
  }
  :where(.list:not(.rolling)) .item:hover {
    background: var(--paper);
  }
  .item[aria-selected="true"] {
    background: var(--chosen);
    box-shadow: inset 3px 0 var(--accent);
  }
</style>
