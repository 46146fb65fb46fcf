<!-- The page that shows what changed under a prefix between two moments, and takes it back. -->
<script lang="ts">
  import Choice from "../../design/Choice.svelte";
  import { LIST_BATCH } from "../limits.ts";
  import { examplePut } from "../keys/commands.ts";
  import Scope from "../keys/Scope.svelte";
  import { currentPrefix, readable } from "../keys/scope.ts";
  import { only } from "../keys/span.ts";
  import { readValue } from "../keys/store.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import Empty from "../ui/Empty.svelte";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import { listChanges, planReturn, type Change } from "./changes.ts";
  import Differences from "./Differences.svelte";
  import Moment from "./Moment.svelte";
  import Restore from "./Restore.svelte";
  import { readTimeline, whenOf, withoutToday } from "./timeline.ts";

  const FILTERS = [
    { value: "", text: "All changes" },
    { value: "deleted", text: "Deleted keys" },
  ];
  const EVENTS = {
    created: "Last written",
    changed: "Last written",
    deleted: "Deleted",
    transient: "Created in this time, and deleted",
    equal: "Written with its earlier value",
  };

  const onlyDeleted = $derived(route.get("only") === "deleted");
  const query = $derived({ span: readable(currentPrefix()), since: route.get("from"), onlyDeleted });
  const until = $derived(route.get("to"));
  let wanted = $state(LIST_BATCH);
  const found = resource(async (signal) => ({
    ...(await listChanges({ ...query, until }, wanted, signal)),
    timeline: await readTimeline(signal),
  }));
  const differs = ({ kind }: Change) => kind !== "equal" && kind !== "transient";
  const when = ({ written }: Change) => whenOf(found.value!.timeline, written);

  const read = ({ key, earlier, written }: Change, signal: AbortSignal) =>
    Promise.all([readValue(key, earlier, signal), readValue(key, written, signal)]);

  useCommands(() => [{ title: "Compare again", key: "r", run: found.reload }]);
</script>

<Frame title="Changes" fill>
  {#snippet tools()}
    <Scope />
    <Moment label="From" name="from" unset="the oldest revision" key="f" />
    <Moment label="To" name="to" unset="now" key="t" />
  {/snippet}
  <div class="row">
    <Choice label="Show" options={FILTERS} value={route.get("only")} choose={(only) => route.set({ only })} />
    <p class="soft small">
      {#if found.loading}Comparing…{:else if found.value}Revision {found.value.since} to {found.value
          .until}{/if}
    </p>
    <button class="button" onclick={found.reload}>Refresh</button>
    {#if (found.value?.next || found.value?.changes.some(differs)) && !until && (onlyDeleted || query.since)}
      <Restore
        text={onlyDeleted ? "Bring all back" : "Undo these changes"}
        span={query.span}
        seen={found.value.until}
        plan={(signal) => planReturn(query, signal)}
        ondone={found.reload}
      />
    {/if}
  </div>
  <Problem error={found.error} retry={found.reload} />
  {#if found.value?.changes.length}
    <Differences
      items={found.value.changes}
      seen={found.value.until}
      describe={(change) =>
        [`${EVENTS[change.kind]} at revision ${change.written}`, when(change)].filter(Boolean).join(", ")}
      note={(change) => (change.writtenBytes ? "" : withoutToday(when(change)))}
      {read}
      plan={({ key, earlier }, signal) => planReturn({ span: only(key), since: earlier }, signal)}
      onrestored={found.reload}
    >
      {#if found.value.next}<button class="button" onclick={() => (wanted *= 2)}>Read more</button>{/if}
    </Differences>
  {:else if found.value && onlyDeleted}
    <Empty title="No deleted keys">
      A deleted key is listed here until the next compaction. After that, open a snapshot.
    </Empty>
  {:else if found.value}
    <Empty title="Nothing has changed" command={examplePut(currentPrefix())}>
      Choose an earlier moment, or write a key and refresh.
    </Empty>
  {/if}
</Frame>

<style>
  p {
    margin-right: auto;
  }
</style>
