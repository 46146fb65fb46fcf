<!-- Chooses the revision in a parameter of the address, by its number or by a time. -->
<script lang="ts" module>
  /** The time by which a revision was last chosen. The member does not tell those of the archive. */
  let last = { revision: "", time: "" };
</script>

<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { isRevision } from "../keys/span.ts";
  import { LOOKUP_PAUSE_MS } from "../limits.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { attempt } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import Form from "../ui/Form.svelte";
  import Problem from "../ui/Problem.svelte";
  import {
    archivedAt,
    isDropped,
    isInGap,
    needsArchive,
    placeOf,
    readableRuns,
    revisionIn,
    sampledAt,
  } from "./archive.ts";
  import { isCompacted, localTime, localTimeOf, readTimeline, timeOf, type Timeline } from "./timeline.ts";

  interface Props {
    label: string;
    /** The name of the parameter. */
    name: string;
    /** What it means that there is none. */
    unset: string;
    /** The key of the keyboard that opens the dialog. */
    key: string;
  }
  let { label, name, unset, key }: Props = $props();

  let open = $state(false);
  let timeline = $state.raw<Timeline>();
  /** The revision that was typed, or that the member's samples give for the time. */
  let sampled = $state("");
  let time = $state("");
  /** A typed time that the archive has to be asked for. */
  let askedMs = $state<number>();
  const chosen = $derived(route.get(name));
  const runs = $derived(timeline ? readableRuns(timeline) : []);
  const own = $derived({ min: timeline?.compact_revision ?? "1", max: timeline?.header.revision });
  const firstSample = $derived(
    timeline?.moments?.find((moment) => Number(moment.revision) >= Number(own.min)),
  );

  const lookup = resource(async (signal) => {
    const unixMs = askedMs;
    if (!open || unixMs === undefined) return undefined;
    await new Promise((resolve) => setTimeout(resolve, LOOKUP_PAUSE_MS));
    return { unixMs, revision: await archivedAt(unixMs, signal) };
  });
  const isLooking = $derived(askedMs !== undefined && lookup.loading);
  const found = $derived(lookup.value?.unixMs === askedMs ? lookup.value?.revision : undefined);
  const revision = $derived(isLooking ? "" : (found ?? sampled));
  const isMissing = $derived(timeline !== undefined && isInGap(timeline, Number(revision)));

  const begin = () =>
    attempt(async () => {
      timeline = await readTimeline();
      byRevision(isRevision(chosen) ? chosen : timeline.header.revision);
      open = true;
    });

  function byRevision(typed: string) {
    [sampled, askedMs] = [typed, undefined];
    time = localTime(timeOf(timeline!, typed)) || (typed === last.revision ? last.time : "");
  }

  function byTime(typed: string) {
    const unixMs = Date.parse(typed);
    [sampled, time] = [sampledAt(timeline!, unixMs), typed];
    askedMs = needsArchive(timeline!, unixMs) ? unixMs : undefined;
  }

  function choose(value: string) {
    if (value) last = { revision: value, time };
    route.set({ [name]: value });
    open = false;
  }

  useCommands(() => [{ title: `${label} a revision or a time`, key, run: begin }]);
</script>

<button class="button" onclick={begin}>
  <Icon name="clock" />{label}
  {chosen ? `revision ${chosen}` : unset}
</button>

<Form
  title="{label} which moment?"
  action="Show"
  disabled={!revision || isMissing}
  bind:open
  submit={() => choose(revision)}
>
  <div class="row">
    <label class="labelled">
      Revision
      <input
        class="field"
        type="number"
        min={runs[0]?.[0]}
        max={own.max}
        value={revision}
        oninput={({ currentTarget }) => byRevision(currentTarget.value)}
      />
    </label>
    <label class="labelled">
      Time
      <input
        class="field"
        type="datetime-local"
        step="1"
        value={time}
        oninput={({ currentTarget }) => byTime(currentTarget.value)}
      />
    </label>
  </div>
  <input
    type="range"
    aria-label="Place in the history"
    min="0"
    max={placeOf(runs, Number(own.max))}
    value={placeOf(runs, Number(revision))}
    oninput={({ currentTarget }) => byRevision(String(revisionIn(runs, currentTarget.valueAsNumber)))}
  />
  {#if isLooking}
    <p class="soft" role="status">Looking that time up in the archive…</p>
  {:else if askedMs !== undefined && !revision}
    <Problem error={lookup.error} />
  {:else if isMissing}
    <p class="warn" role="status">The archive does not have this revision. Choose one of those below.</p>
  {:else if timeline?.archived && isDropped(timeline, revision) && Number(revision) >= runs[0]![0]}
    <p role="status">This revision is read from the archive, which may take a while.</p>
  {:else if time && !revision}
    <p class="warn" role="status">
      {#if isCompacted(timeline!, Date.parse(time))}
        The history of that time was dropped by the compaction at revision {own.min}. Choose a later time, or
        open a snapshot.
      {:else}
        This member does not know the revision of that time, which is before its start. Choose a later one, or
        a revision.
      {/if}
    </p>
  {/if}
  <div class="soft small">
    {#if timeline?.archived}
      <p>The member keeps the revisions from {own.min} on. The archive has:</p>
      <ul class="figures">
        {#each timeline.archived as { first, last }, index (index)}
          <li>{localTimeOf(first)} to {localTimeOf(last)}, revisions {first.revision} to {last.revision}</li>
        {/each}
      </ul>
    {:else}
      <p>
        Revisions {own.min} to {own.max} can be read.
        {#if firstSample}Times are known from {localTimeOf(firstSample)} on.{/if}
      </p>
      <p>
        {#if session.isRoot}
          This member has no archive to go further back. <code>--backup-url</code> gives it one.
        {:else}
          Going further back needs the root role, and members with <code>--backup-url</code>.
        {/if}
      </p>
    {/if}
  </div>
  {#if chosen}<p>
      <button type="button" class="button" onclick={() => choose("")}>{label} {unset}</button>
    </p>{/if}
</Form>

<style>
  label {
    flex: 1 1 12rem;
  }
  code {
    white-space: nowrap;
  }
</style>
