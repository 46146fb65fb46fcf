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
  import { isDropped } from "./archive.ts";
  import { listChanges, planReturn, type Change } from "./changes.ts";
  import Differences from "./Differences.svelte";
  import Moment from "./Moment.svelte";
  import Restore from "./Restore.svelte";
  import { localTimeOf, whenOf, withoutToday } from "./timeline.ts";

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
  const found = resource((signal) => listChanges({ ...query, until }, wanted, signal));
  /** The beginning of the archive, if that has more than the member. */
  const older = $derived.by(() => {
    const first = found.value?.timeline.archived?.[0]?.first;
    return first && isDropped(found.value!.timeline, first.revision) ? first : undefined;
  });
  const differs = ({ kind }: Change) => kind !== "equal" && kind !== "transient";
  const when = ({ written, isExact }: Change) => (isExact ? whenOf(found.value!.timeline, written) : "");

  function describe(change: Change): string {
    if (!change.isExact) return `Deleted between revisions ${change.earlier} and ${change.written}`;
    return [`${EVENTS[change.kind]} at revision ${change.written}`, when(change)].filter(Boolean).join(", ");
  }

  const read = ({ key, earlier, later }: Change, signal: AbortSignal) =>
    Promise.all([readValue(key, earlier, signal), readValue(key, later, signal)]);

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
        plan={(signal, onread) => planReturn(query, signal, onread)}
        ondone={found.reload}
      />
    {/if}
  </div>
  <Problem error={found.error} retry={found.reload} />
  {#if found.value?.isArchived}
    <p class="soft small">
      Revision {found.value.since} is read from the archive, so two states are compared. Keys that were created
      and deleted in between are not listed.
    </p>
  {:else if older && !query.since}
    <p class="soft small">
      This begins at the last compaction. The archive reaches back to {localTimeOf(older)}: choose a moment
      with “From”.
    </p>
  {/if}
  {#if found.value?.changes.length}
    <Differences
      items={found.value.changes}
      seen={found.value.until}
      {describe}
      historyAt={({ isExact, earlier }) => (isExact ? "" : earlier)}
      note={(change) => (change.writtenBytes ? "" : withoutToday(when(change)))}
      {read}
      plan={({ key, earlier }, signal) => planReturn({ span: only(key), since: earlier }, signal)}
      onrestored={found.reload}
    >
      {#if found.value.next}<button class="button" onclick={() => (wanted *= 2)}>Read more</button>{/if}
    </Differences>
  {:else if found.value && onlyDeleted}
    <Empty title="No deleted keys">
      {#if found.value.timeline.archived}
        To find a key that was deleted earlier, begin at a moment at which it existed.
      {:else}
        A deleted key is listed here until the next compaction. After that, open a snapshot.
      {/if}
    </Empty>
  {:else if found.value}
    <Empty title="Nothing has changed" command={examplePut(currentPrefix())}>
      Choose an earlier moment, or write a key and refresh.
    </Empty>
  {/if}
</Frame>

<style>
  .row p {
    margin-right: auto;
  }
</style>
