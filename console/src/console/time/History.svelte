<!-- The revisions of a key, and the difference between one of them and the one before, or any other. -->
<script lang="ts">
  import type { Bytes } from "../api/bytes.ts";
  import { call } from "../api/client.ts";
  import { getCommand } from "../keys/commands.ts";
  import { only } from "../keys/span.ts";
  import { readingKey, readValue } from "../keys/store.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import CommandLine from "../ui/CommandLine.svelte";
  import Empty from "../ui/Empty.svelte";
  import { count } from "../ui/format.ts";
  import Problem from "../ui/Problem.svelte";
  import VirtualList from "../ui/VirtualList.svelte";
  import Difference from "../values/Difference.svelte";
  import { planReturn, type KeyVersion } from "./changes.ts";
  import Restore from "./Restore.svelte";
  import { readTimeline, whenOf } from "./timeline.ts";

  interface Props {
    key: Bytes;
    /** The revision of the last write. The history is read again when it changes. */
    written: string | undefined;
    /** A revision in the archive, at which the history ends. Empty for the member's own history. */
    archived: string;
    onchange: () => void;
  }
  let { key, written, archived, onchange }: Props = $props();

  interface HistoryResponse {
    versions?: KeyVersion[];
    more?: boolean;
    compact_revision?: string;
  }

  let pages = $state(1);
  const history = resource(async (signal) => {
    void written;
    const versions: KeyVersion[] = [];
    let page: HistoryResponse = { more: true };
    for (let left = pages; left && page.more; left--) {
      const until = versions.length ? String(BigInt(versions.at(-1)!.mod_revision) - 1n) : archived;
      page = await call("browse/history", { span: readingKey(key, until) }, signal);
      versions.push(...(page.versions ?? []));
    }
    return { ...page, versions, timeline: await readTimeline(signal) };
  });

  const versions = $derived(history.value?.versions ?? []);
  const compacted = $derived(history.value?.compact_revision ?? "0");
  const indexOf = (name: string) =>
    versions.findIndex(({ mod_revision }) => mod_revision === route.get(name));
  const index = $derived(Math.max(0, indexOf("version")));
  const chosen = $derived(versions[index]);
  const base = $derived(versions[indexOf("base")] ?? versions[index + 1]);
  /** The revision at which a version is read: the oldest was written before the compaction. */
  const readAt = (version?: KeyVersion) =>
    version && BigInt(version.mod_revision) < BigInt(compacted) ? compacted : (version?.mod_revision ?? "");
  const before = $derived(readAt(base));
  const after = $derived(readAt(chosen));
  /** For a deletion, the value that it deleted. */
  const restored = $derived(chosen?.version ? after : readAt(versions[index + 1]));

  const read = (signal: AbortSignal) =>
    Promise.all([before ? readValue(key, before, signal) : null, readValue(key, after, signal)]);
  const choose = (index: number) => route.set({ version: versions[index]!.mod_revision }, { replace: true });

  function done() {
    route.set({ version: null, base: null, rev: null });
    onchange();
  }
</script>

<Problem error={history.error} retry={history.reload} />
{#if chosen}
  <div class="card" style:height="clamp(6.25rem, {versions.length * 2 + 0.25}rem, 9.25rem)">
    <VirtualList label="Revisions" count={versions.length} bind:selected={() => index, choose}>
      {#snippet row(at)}
        {const { mod_revision, version } = $derived(versions[at]!)}
        <span class="figures">Revision {mod_revision}</span>
        <span class={["badge", { bad: !version, good: version === "1" }]}>
          {!version ? "deleted" : version === "1" ? "created" : `version ${count(version)}`}
        </span>
        <span class="time soft small figures cut">
          {whenOf(history.value!.timeline, mod_revision)}
        </span>
      {/snippet}
    </VirtualList>
  </div>
  <div class="row apart">
    {#if versions.length > 1}
      <label class="row">
        <span class="soft">Compared with</span>
        <select
          class="field"
          value={route.get("base")}
          onchange={({ currentTarget }) => route.set({ base: currentTarget.value })}
        >
          <option value="">the one before</option>
          {#each versions as { mod_revision } (mod_revision)}<option value={mod_revision}>
              revision {mod_revision}
            </option>{/each}
        </select>
      </label>
    {/if}
    {#if history.value?.more}<button class="button" onclick={() => pages++}>Read older ones</button>{/if}
    {#if restored && (archived || index > 0 || !chosen.version)}
      <Restore
        text={chosen.version ? "Restore this value" : "Bring it back"}
        span={only(key)}
        seen={archived ? undefined : versions[0]!.mod_revision}
        plan={(signal) => planReturn({ span: only(key), since: restored }, signal)}
        ondone={done}
      />
    {/if}
  </div>
  {const isCut = $derived(!history.value?.more && versions.at(-1)?.version !== "1")}
  {#if archived}
    <p class="soft small">
      This is the history up to revision {archived}, from the archive.
      {#if isCut}For older versions, choose an earlier moment.{/if}
    </p>
  {:else if isCut}
    <p class="soft small">
      Older versions were dropped by the compaction at revision {compacted}.
      {#if history.value!.timeline.archived}To read them from the archive, choose a moment with “As of”.{/if}
    </p>
  {/if}
  <Difference {key} {read} />
  {#if !archived}<CommandLine command={getCommand(key, restored)} />{/if}
{:else if history.value}
  <Empty title="No history">
    This key never existed, or a compaction has dropped it.
    {history.value.timeline.archived
      ? "The archive may still have it: choose an earlier moment with “As of”."
      : "A snapshot may still have it."}
  </Empty>
{/if}

<style>
  .card {
    flex: none;
    padding: 0;
    overflow: hidden;
  }
  .time {
    margin-left: auto;
  }
</style>
