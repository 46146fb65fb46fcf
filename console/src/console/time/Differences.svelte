<!-- Keys that differ between two states, beside the difference of the one in the address. -->
<script lang="ts" generics="Item extends { key: string; kind: 'created' | 'changed' | 'deleted' | 'equal' }">
  import type { Snippet } from "svelte";
  import { parse, show, type Bytes } from "../api/bytes.ts";
  import KeyName from "../keys/KeyName.svelte";
  import Panes from "../keys/Panes.svelte";
  import { only } from "../keys/span.ts";
  import { href, route } from "../shell/router.svelte.ts";
  import { count } from "../ui/format.ts";
  import VirtualList from "../ui/VirtualList.svelte";
  import Difference from "../values/Difference.svelte";
  import ChangeRow from "./ChangeRow.svelte";
  import type { Plan } from "./plan.ts";
  import Restore from "./Restore.svelte";

  interface Props {
    /** At least one. */
    items: Item[];
    describe: (item: Item) => string;
    read: (item: Item, signal: AbortSignal) => Promise<[Bytes | null, Bytes | null]>;
    /** Plans the return of one key to its earlier value. */
    plan: (item: Item, signal: AbortSignal) => Promise<Plan>;
    onrestored: () => void;
    /** Stands beside the counts. */
    children?: Snippet;
  }
  let { items, describe, read, plan, onrestored, children }: Props = $props();

  const key = $derived(parse(route.get("key")));
  const index = $derived(
    key
      ? Math.max(
          0,
          items.findIndex((item) => item.key === key),
        )
      : 0,
  );
  const chosen = $derived(items[index]!);
  const summary = $derived.by(() => {
    const kinds = { created: 0, changed: 0, deleted: 0, equal: 0 };
    for (const { kind } of items) kinds[kind]++;
    return Object.entries(kinds)
      .flatMap(([kind, keys]) => (keys ? `${count(keys)} ${kind}` : []))
      .join(", ");
  });
  const choose = (index: number) => route.set({ key: show(items[index]!.key) }, { replace: true });
</script>

<Panes>
  {#snippet head()}
    <strong role="status">{summary}</strong>
    {@render children?.()}
  {/snippet}
  {#snippet list()}
    <VirtualList label="Differences" count={items.length} bind:selected={() => index, choose}>
      {#snippet row(at)}<ChangeRow key={items[at]!.key} kind={items[at]!.kind} />{/snippet}
    </VirtualList>
  {/snippet}
  <KeyName key={chosen.key} />
  <div class="row apart">
    <p class="soft small">
      {describe(chosen)} · <a href={href("keys", { key: show(chosen.key), view: "history" })}>History</a>
    </p>
    {#if chosen.kind === "changed" || chosen.kind === "deleted"}
      <Restore
        text="Restore this key"
        span={only(chosen.key)}
        plan={(signal) => plan(chosen, signal)}
        ondone={onrestored}
      />
    {/if}
  </div>
  <Difference key={chosen.key} read={(signal) => read(chosen, signal)} />
</Panes>
