<!-- The rows of a tree of keys. The key or directory in the address is revealed in it. -->
<script lang="ts">
  import { tick, untrack } from "svelte";
  import Icon from "../../design/Icon.svelte";
  import { parse, show } from "../api/bytes.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { plural } from "../ui/format.ts";
  import VirtualList from "../ui/VirtualList.svelte";
  import type { Place } from "./branch.ts";
  import { bytesOf, indentOf, nameOf } from "./row.ts";
  import type { Tree } from "./tree.svelte.ts";

  let { tree }: { tree: Tree } = $props();
  let list = $state<VirtualList>();
  let inView = $state.raw<[number, number]>([0, -1]);
  /** A place, not a row: rows move when a branch above has been counted. */
  let cursor = $state.raw<Place>();
  const selected = $derived(cursor && tree.rows ? cursor.branch.rowOf(cursor.index) : -1);

  useCommands(() => [{ title: "Move to the tree", key: "f", run: () => list?.focus() }]);

  $effect(() => tree.show(...inView));
  $effect(() => {
    const [shown, key, dir] = [tree, route.get("key"), route.get("dir")];
    let isWanted = true;
    if (key || dir)
      void untrack(() => shown.reveal(parse(key || dir), !key)).then((place) =>
        isWanted ? move(place) : undefined,
      );
    else cursor = undefined;
    return () => (isWanted = false);
  });

  async function move(place: Place | undefined) {
    cursor = place;
    await tick();
    // A new list learns the height of its rows in its first frame.
    if (place) requestAnimationFrame(() => setTimeout(() => list?.scrollTo(Math.max(selected, 0))));
  }

  function open(row: number) {
    const { child } = tree.at(row);
    if (!child) return;
    if (child.isBranch) tree.toggle(row);
    route.set({
      key: null,
      dir: null,
      version: null,
      base: null,
      [child.isBranch ? "dir" : "key"]: show(child.key),
    });
  }

  function pressed(event: KeyboardEvent) {
    const inwards = { ArrowRight: true, l: true, ArrowLeft: false, h: false }[event.key];
    if (inwards === undefined || selected < 0 || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    const { branch, child, isOpen } = tree.at(selected);
    if (child?.isBranch && isOpen !== inwards) tree.toggle(selected);
    else if (!inwards) void move(branch.parent ?? cursor);
    else if (isOpen) void move(tree.at(selected + 1));
    else open(selected);
  }

  function attributes(row: number) {
    const { branch, index, child, isOpen } = tree.at(row);
    return {
      "aria-level": branch.depth + 1,
      "aria-posinset": index + 1,
      "aria-setsize": branch.count,
      "aria-expanded": child?.isBranch ? isOpen : undefined,
    };
  }
</script>

<VirtualList
  bind:this={list}
  bind:selected={() => selected, (row) => (cursor = tree.at(row))}
  role="tree"
  label="Keys"
  count={tree.rows}
  {attributes}
  onopen={open}
  onkeydown={pressed}
  onrange={(first, last) => (inView = [first, last])}
>
  {#snippet row(number)}
    {const { branch, child, isOpen } = $derived(tree.at(number))}
    <span class="twist soft" style:margin-left={indentOf(branch)}>
      {#if child?.isBranch}<Icon name={isOpen ? "down" : "right"} />{/if}
    </span>
    {#if child}
      <span class="name mono cut" title={nameOf(branch, child)}>{nameOf(branch, child)}</span>
      {#if child.isBranch}<span class="soft small figures">{plural(child.keys, "key")}</span>{/if}
      <span class="bytes soft small figures" title="Stored size of keys and values">
        {bytesOf(child)}
      </span>
    {:else}
      <span class="soft small">Reading…</span>
    {/if}
  {/snippet}
</VirtualList>

<style>
  .twist {
    display: flex;
    flex: none;
    justify-content: center;
    width: 0.75rem;
  }
  .name {
    flex: 1;
  }
  .bytes {
    flex: none;
    min-width: 4rem;
    text-align: right;
  }
</style>
