<!-- Keys that differ between two states, beside the difference of the one in the address. -->
<script lang="ts" generics="Item extends { key: string; kind: Kind }">
  import type { Snippet } from "svelte";
  import { parse, show, type Bytes } from "../api/bytes.ts";
  import KeyName from "../keys/KeyName.svelte";
  import Panes from "../keys/Panes.svelte";
  import { only } from "../keys/span.ts";
  import { href, route } from "../shell/router.svelte.ts";
  import { count } from "../ui/format.ts";
  import VirtualList from "../ui/VirtualList.svelte";
  import Difference from "../values/Difference.svelte";
  import ChangeRow, { type Kind } from "./ChangeRow.svelte";
  import type { Plan } from "./plan.ts";
  import Restore from "./Restore.svelte";

  interface Props {
    /** At least one. */
    items: Item[];
    /** The revision of the later state. */
    seen: string;
    describe: (item: Item) => string;
    /** Stands at the end of a row. */
    note?: (item: Item) => string;
    read: (item: Item, signal: AbortSignal) => Promise<[Bytes | null, Bytes | null]>;
    /** Plans the return of one key to its earlier value. */
    plan: (item: Item, signal: AbortSignal) => Promise<Plan>;
    onrestored: () => void;
    /** The revision at which the history of a key is opened, if not the newest. */
    historyAt?: (item: Item) => string;
    /** Stands beside the counts. */
    children?: Snippet;
  }
  let { items, seen, describe, note, read, plan, onrestored, historyAt, children }: Props = $props();

  const key = $derived(parse(route.get("key")) || items[0]!.key);
  const index = $derived(items.findIndex((item) => item.key === key));
  const chosen = $derived(items[index]);
  const summary = $derived.by(() => {
    const kinds = { created: 0, changed: 0, deleted: 0, transient: 0, equal: 0 };
    for (const { kind } of items) kinds[kind]++;
    return Object.entries(kinds)
      .flatMap(([kind, keys]) =>
        keys ? `${count(keys)} ${kind === "transient" ? "created and deleted" : kind}` : [],
      )
      .join(", ");
  });
  const choose = (index: number) => route.set({ key: show(items[index]!.key) }, { replace: true });

  /** The key goes into the address, so that the pane stays with it when it leaves the list. */
  function restored() {
    choose(index);
    onrestored();
  }
</script>

<Panes>
  {#snippet head()}
    <strong role="status">{summary}</strong>
    {@render children?.()}
  {/snippet}
  {#snippet list()}
    <VirtualList label="Differences" count={items.length} bind:selected={() => index, choose}>
      {#snippet row(at)}
        <ChangeRow key={items[at]!.key} kind={items[at]!.kind} note={note?.(items[at]!) ?? ""} />
      {/snippet}
    </VirtualList>
  {/snippet}
  <KeyName {key} />
  <div class="row apart">
    <p class="soft small">
      {chosen ? describe(chosen) : "This key is not in the list, or no longer"} ·
      <a
        href={href("keys", { key: show(key), view: "history", rev: (chosen && historyAt?.(chosen)) || null })}
      >
        History
      </a>
    </p>
    {#if chosen && chosen.kind !== "created" && chosen.kind !== "equal"}
      {#key key}
        <Restore
          text="Restore this key"
          span={only(key)}
          {seen}
          plan={(signal) => plan(chosen, signal)}
          ondone={restored}
        />
      {/key}
    {/if}
  </div>
  {#if chosen}<Difference {key} read={(signal) => read(chosen, signal)} />{/if}
</Panes>

<style>
  p {
    flex: 1 1 14rem;
  }
</style>
