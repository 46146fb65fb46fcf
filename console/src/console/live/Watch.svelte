<!-- The changes under a prefix as they happen. Choosing one pauses the list, so that it stays in place. -->
<script lang="ts">
  import Choice from "../../design/Choice.svelte";
  import Icon from "../../design/Icon.svelte";
  import { parse, show } from "../api/bytes.ts";
  import { commandFor, waitingCommand } from "../keys/commands.ts";
  import KeyEnd from "../keys/KeyEnd.svelte";
  import Scope from "../keys/Scope.svelte";
  import { currentPrefix, readable } from "../keys/scope.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import { outageOf, useStatus } from "../shell/status.ts";
  import Copy from "../ui/Copy.svelte";
  import Empty from "../ui/Empty.svelte";
  import { clock, count, plural } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import VirtualList from "../ui/VirtualList.svelte";
  import EventDetail from "./EventDetail.svelte";
  import { feedOf } from "./feed.svelte.ts";
  import { preview } from "./preview.ts";

  const KINDS = [
    { value: "", text: "All" },
    { value: "created", text: "Created" },
    { value: "changed", text: "Changed" },
    { value: "deleted", text: "Deleted" },
  ];
  const TONES = { created: "good", changed: "soft", deleted: "bad" };

  const prefix = $derived(currentPrefix());
  const feed = $derived(feedOf(session.user, prefix));
  const command = $derived(waitingCommand("watch --prefix", prefix));
  const status = useStatus();
  const state = $derived(
    outageOf(status()) || (!feed.isConnected ? "Connecting" : feed.isPaused ? "Paused" : "Watching"),
  );
  const events = $derived.by(() => {
    const [part, wanted] = [parse(route.get("filter")), route.get("kind")];
    return feed.events.filter(
      ({ kind, key, value }) => (!wanted || kind === wanted) && (key.includes(part) || value.includes(part)),
    );
  });
  const dropped = $derived(feed.total - feed.waiting - feed.events.length);
  const selected = $derived(feed.chosen ? events.indexOf(feed.chosen) : -1);
  let filter: HTMLInputElement;

  $effect(() => feed.start(readable(prefix)));

  useCommands(() => [
    { title: feed.isPaused ? "Resume" : "Pause", key: "s", run: toggle },
    { title: "Filter the events", key: "/", run: () => filter.select() },
    { title: "Clear the events", key: "x", run: () => feed.clear() },
  ]);

  function toggle() {
    feed.isPaused = !feed.isPaused;
    feed.chosen = undefined;
  }

  function choose(index: number) {
    feed.isPaused = true;
    feed.chosen = events[index];
  }
</script>

<Frame title="Watch" fill>
  {#snippet tools()}
    <Scope />
    {#if command}<Copy text={command} label="Copy the etcdctl line" />{/if}
  {/snippet}
  <div class="row">
    <button class={["button", { main: feed.isPaused }]} onclick={toggle}>
      <Icon name={feed.isPaused ? "play" : "pause"} />{feed.isPaused ? "Resume" : "Pause"}
    </button>
    <input
      class="field"
      aria-label="Filter"
      placeholder="Filter by key or value"
      value={route.get("filter")}
      bind:this={filter}
      oninput={() => route.set({ filter: filter.value }, { replace: true })}
    />
    <Choice
      label="Kind of event"
      options={KINDS}
      value={route.get("kind")}
      choose={(kind) => route.set({ kind })}
    />
    <button class="button plain" onclick={() => feed.clear()}>Clear</button>
    <span role="status" class="badge {state === 'Watching' ? 'good' : 'warn'}">
      {state}
    </span>
    <span class="soft small figures">
      {count(events.length)} of {plural(feed.total, "event")}
      {#if feed.waiting}· {count(feed.waiting)} waiting{/if}
      {#if dropped}· the oldest {count(dropped)} dropped{/if}
    </span>
  </div>
  <Problem error={feed.error} />
  {#if feed.gapBefore}
    <p class="warn">
      Events before revision {feed.gapBefore} may be missing: they were compacted, or too many, while the watch
      was interrupted.
    </p>
  {/if}
  <div class="card pane">
    {#if events.length}
      <VirtualList
        label="Events, the newest first"
        count={events.length}
        bind:selected={() => selected, choose}
      >
        {#snippet row(index)}
          {const event = $derived(events[index]!)}
          <span class="soft small figures wide">{event.unixMs ? clock(event.unixMs) : "earlier"}</span>
          <span class="soft small figures wide">rev {event.revision}</span>
          <span class="kind"><span class="badge {TONES[event.kind]}">{event.kind}</span></span>
          <KeyEnd key={event.key} />
          <span class="mono cut soft wide">{preview(event.value)}</span>
        {/snippet}
      </VirtualList>
    {:else if feed.events.length}
      <Empty title="No event passes the filter">It looks for the exact text in keys and values.</Empty>
    {:else}
      <Empty title="No changes yet" command={commandFor("put", `${prefix}hello`, "world")}>
        Each change {prefix ? `under ${show(prefix)}` : "of any key"} appears here as it happens.
      </Empty>
    {/if}
  </div>
  {#if feed.chosen && selected >= 0}<EventDetail event={feed.chosen} />{/if}
</Frame>

<style>
  .kind {
    flex: 0 0 5rem;
  }
  .mono {
    flex: 3;
  }
  @media (width < 48rem) {
    .wide {
      display: none;
    }
  }
</style>
