<!-- The page with the tree of keys, as it is or as it was. Rows move only when it is refreshed. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Icon from "../../design/Icon.svelte";
  import { parse, show } from "../api/bytes.ts";
  import { call } from "../api/client.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { mayChange } from "../shell/dialogs.svelte.ts";
  import { resource, type Resource } from "../shell/resource.svelte.ts";
  import { href, route } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import { useStatus } from "../shell/status.ts";
  import { useIsArchived } from "../time/archive.svelte.ts";
  import Moment from "../time/Moment.svelte";
  import Change from "../ui/Change.svelte";
  import Empty from "../ui/Empty.svelte";
  import { plural } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import { examplePut } from "./commands.ts";
  import Directory from "./Directory.svelte";
  import { drafts } from "./draft.svelte.ts";
  import Key from "./Key.svelte";
  import Panes from "./Panes.svelte";
  import { separatorOf } from "./row.ts";
  import Scope from "./Scope.svelte";
  import { currentPrefix, readable } from "./scope.ts";
  import { callOutsideArchive } from "./store.ts";
  import { Tree } from "./tree.svelte.ts";
  import TreeList from "./TreeList.svelte";

  const prefix = $derived(currentPrefix());
  const separator = $derived(separatorOf(route));
  const revision = $derived(route.get("rev"));
  const key = $derived(parse(route.get("key")));
  const dir = $derived(parse(route.get("dir")) || prefix);
  const mayCreate = $derived(!revision && session.grants.some(({ write }) => write));

  const loaded: Resource<Tree> = resource(async (signal) => {
    void drafts.saves;
    return Tree.load(
      {
        span: readable(prefix),
        separator,
        revision,
        call: revision || !session.isRoot ? call : callOutsideArchive(),
        signal,
      },
      prefix,
      untrack(() => loaded.value),
    );
  });
  const tree = $derived(loaded.value);
  const isArchived = useIsArchived(() => revision);
  const status = useStatus();
  const newer = $derived(tree ? BigInt(status().header.revision) - BigInt(tree.source.revision) : 0n);

  $effect(() => {
    const isOutdated = tree?.rows === 0 || String(tree?.error).includes("compacted");
    if (!revision && newer > 0n && isOutdated) untrack(loaded.reload);
  });

  function create() {
    const parent = key.lastIndexOf(separator);
    drafts.begin(key && parent >= 0 ? key.slice(0, parent + separator.length) : dir, null);
  }

  useCommands(() => [
    { title: "Refresh the tree", key: "r", run: loaded.reload },
    ...(mayCreate ? [{ title: "New key", key: "n", run: async () => (await mayChange()) && create() }] : []),
  ]);
</script>

<Frame title="Keys" fill>
  {#snippet tools()}
    <Scope />
    <label class="row">
      <span class="soft">Separator</span>
      <input
        class="field mono"
        size="4"
        placeholder="none"
        value={show(separator)}
        onchange={({ currentTarget: { value } }) =>
          route.set({ sep: value, flat: value ? null : "1", dir: null })}
      />
    </label>
    <Moment label="As of" name="rev" unset="now" key="t" />
    {#if mayCreate}<Change onclick={create}><Icon name="plus" />New key</Change>{/if}
  {/snippet}
  <Problem error={loaded.error ?? tree?.error} retry={loaded.reload} />
  {#if isArchived() && loaded.loading && tree?.source.revision !== revision}
    <Empty title="Going back to revision {revision}…">
      It is compacted, so the member reads it from the archive. For a large store that takes a while.
    </Empty>
  {:else if tree?.rows === 0 && !key}
    <Empty
      title="No keys{prefix && ` under ${show(prefix)}`}{revision && ` at revision ${revision}`}"
      command={revision ? undefined : examplePut(prefix)}
    >
      {revision ? "Choose another moment, or a shorter prefix." : "Put a key, and it appears here."}
      <a href={href("changes", { prefix: show(prefix), only: "deleted" })}>Find deleted keys</a>
    </Empty>
  {:else if tree}
    <Panes>
      {#snippet head()}
        <span class={revision ? "badge warn" : "soft"}>
          {isArchived() ? "The archive: revision" : revision ? "The past: revision" : "Revision"}
          {tree.source.revision}
        </span>
        {#if revision}
          <button class="button plain" onclick={() => route.set({ rev: null })}>Back to now</button>
        {:else}
          <button class="button plain" onclick={loaded.reload}>
            {#if newer > 0n}<span class="badge warn">{plural(newer, "newer revision")}</span>{/if} Refresh
          </button>
        {/if}
      {/snippet}
      {#snippet list()}<TreeList {tree} />{/snippet}
      {#key key}
        {#if key}
          <Key {key} {revision} isArchived={isArchived()} onchange={loaded.reload} />
        {:else}
          <Directory
            prefix={dir}
            revision={tree.source.revision}
            isPast={revision !== ""}
            isArchived={isArchived()}
            onchange={loaded.reload}
          />
        {/if}
      {/key}
    </Panes>
  {/if}
</Frame>
