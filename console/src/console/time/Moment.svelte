<!-- Chooses the revision in a parameter of the address, by its number or by a time. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { isRevision } from "../keys/span.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { attempt } from "../shell/dialogs.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import Form from "../ui/Form.svelte";
  import { isCompacted, localTime, readTimeline, revisionAt, timeOf, type Timeline } from "./timeline.ts";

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
  let revision = $state("");
  let time = $state("");
  const chosen = $derived(route.get(name));
  const range = $derived({ min: timeline?.compact_revision ?? "1", max: timeline?.header.revision });
  const firstSample = $derived(
    timeline?.moments?.find((moment) => Number(moment.revision) >= Number(range.min)),
  );

  const begin = () =>
    attempt(async () => {
      timeline = await readTimeline();
      byRevision(isRevision(chosen) ? chosen : timeline.header.revision);
      open = true;
    });

  function byRevision(typed: string) {
    [revision, time] = [typed, localTime(timeOf(timeline!, typed))];
  }

  function byTime(typed: string) {
    const unixMs = Date.parse(typed);
    [revision, time] = [isCompacted(timeline!, unixMs) ? "" : (revisionAt(timeline!, unixMs) ?? ""), typed];
  }

  function choose(value: string) {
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
  disabled={!revision}
  bind:open
  submit={() => choose(revision)}
>
  <div class="row">
    <label class="labelled">
      Revision
      <input
        class="field"
        type="number"
        {...range}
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
    {...range}
    value={revision || range.min}
    oninput={({ currentTarget }) => byRevision(currentTarget.value)}
  />
  {#if time && !revision}
    <p class="warn" role="status">
      {#if isCompacted(timeline!, Date.parse(time))}
        The history of that time was dropped by the compaction at revision {range.min}. Choose a later time,
        or open a snapshot.
      {:else}
        This member does not know the revision of that time, which is before its start. Choose a later one, or
        a revision.
      {/if}
    </p>
  {/if}
  <p class="soft small">
    Revisions {range.min} to {range.max} can be read.
    {#if firstSample}Times are known from {localTime(Number(firstSample.unix_s) * 1000)} on.{/if}
  </p>
  {#if chosen}<p>
      <button type="button" class="button" onclick={() => choose("")}>{label} {unset}</button>
    </p>{/if}
</Form>

<style>
  label {
    flex: 1 1 12rem;
  }
</style>
