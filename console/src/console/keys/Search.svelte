<!-- The page that searches keys and values. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Choice from "../../design/Choice.svelte";
  import { fromWire, parse, show } from "../api/bytes.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { useIsArchived } from "../time/archive.svelte.ts";
  import Moment from "../time/Moment.svelte";
  import Empty from "../ui/Empty.svelte";
  import { count, plural } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import VirtualList from "../ui/VirtualList.svelte";
  import Key from "./Key.svelte";
  import KeyEnd from "./KeyEnd.svelte";
  import Panes from "./Panes.svelte";
  import { patternOf } from "./pattern.ts";
  import Scope from "./Scope.svelte";
  import { currentPrefix, readable } from "./scope.ts";
  import { RunningSearch } from "./search.svelte.ts";

  const TARGETS = [
    { value: "", text: "Keys and values" },
    { value: "keys", text: "Keys" },
    { value: "values", text: "Values" },
  ];
  const SWITCHES = Object.entries({ regex: "Regular expression", case: "Match case" });

  let typed = $derived(route.get("q"));
  let round = $state(0);
  let search = $state.raw<RunningSearch>();
  let field: HTMLInputElement;
  const key = $derived(parse(route.get("key")));
  const revision = $derived(route.get("rev"));
  const isArchived = useIsArchived(() => revision);

  $effect(() => {
    void round;
    const query = {
      ...patternOf(route.get("q"), route.get("regex") !== ""),
      target: route.get("in").toUpperCase() || "BOTH",
      ignore_case: !route.get("case"),
    };
    const begun = query.pattern ? new RunningSearch(query, readable(currentPrefix()), revision) : undefined;
    search = begun;
    untrack(() => void begun?.run());
    return () => begun?.stop();
  });

  function submitted(event: SubmitEvent) {
    event.preventDefault();
    route.set({ q: typed, key: null });
    round++;
  }

  /** A piece of a value, with a dot for each run of bytes that are no text. */
  const excerpt = (piece?: string) =>
    show(fromWire(piece)).replace(/\\(\\)|(?:\\x[0-9a-f]{2})+/g, (_, backslash?: string) => backslash ?? "·");

  useCommands(() => [
    { title: "Type a search", key: "f", run: () => field.select() },
    { title: "Stop the search", key: "x", run: () => search?.stop() },
  ]);
</script>

<Frame title="Search" fill>
  {#snippet tools()}
    <Scope />
    <Moment label="As of" name="rev" unset="now" key="t" />
  {/snippet}
  <div class="row">
    <form class="row" role="search" onsubmit={submitted}>
      <input
        class="field mono"
        type="search"
        aria-label="Pattern"
        placeholder="What to find"
        spellcheck="false"
        bind:this={field}
        bind:value={typed}
      />
      <button class="button main">Search</button>
    </form>
    <Choice
      label="Search in"
      options={TARGETS}
      value={route.get("in")}
      choose={(target) => route.set({ in: target, q: typed })}
    />
    {#each SWITCHES as [name, text] (name)}
      <button
        class="button"
        aria-pressed={route.get(name) !== ""}
        onclick={() => route.set({ [name]: route.get(name) ? null : "1", q: typed })}
      >
        {text}
      </button>
    {/each}
  </div>
  <Problem error={search?.error} retry={() => round++} />
  {#if !search}
    <Empty title="Search every key and value">
      The member searches and sends only the matches. Try a host name, or a regular expression such as <code>
        ^/registry/pods/.*-\d+$
      </code>.
    </Empty>
  {:else if !search.error || search.searched}
    {const { matches, searched, keys, state } = $derived(search)}
    <Panes>
      {#snippet head()}
        <span class="figures" role="status" aria-busy={state === "running"}>
          <strong>{plural(matches.length, "match", "matches")}</strong>
          in {state === "done" ? "" : `${count(searched)} of `}{plural(keys, "key")}
        </span>
        {#if state !== "done"}
          <button class="button" onclick={() => (state === "running" ? search?.stop() : search?.run())}>
            {state === "running" ? "Stop" : "Search on"}
          </button>
        {/if}
      {/snippet}
      {#snippet list()}
        {#if matches.length}
          <VirtualList
            label="Matches"
            count={matches.length}
            onopen={(index) =>
              route.set({ key: show(fromWire(matches[index]!.key)), version: null, base: null })}
          >
            {#snippet row(index)}
              {const match = $derived(matches[index]!)}
              <KeyEnd key={fromWire(match.key)} />
              {#if match.in_value}
                <span class="mono cut soft excerpt">
                  {excerpt(match.before).slice(-4)}<mark>{excerpt(match.found)}</mark>{excerpt(match.after)}
                </span>
              {/if}
            {/snippet}
          </VirtualList>
        {:else if state === "done"}
          <Empty title="Nothing matches">
            Values are searched as they are stored, so text inside gzip is not found.
          </Empty>
        {/if}
      {/snippet}
      {#key key}
        {#if key}<Key {key} {revision} isArchived={isArchived()} />{:else}<p class="soft">
            Choose a match to see its value.
          </p>{/if}
      {/key}
    </Panes>
  {/if}
</Frame>

<style>
  form {
    flex: 1 1 20rem;
  }
  input {
    flex: 1;
  }
  .excerpt {
    flex: 2;
  }
  mark {
    background: color-mix(in srgb, var(--warn) 20%, var(--surface));
    color: var(--ink);
  }
</style>
