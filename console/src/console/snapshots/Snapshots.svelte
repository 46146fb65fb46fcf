<!-- The page that opens a snapshot file, compares it with the live keys, and restores from it. -->
<script lang="ts" module>
  /** It stays open while other pages are looked at. */
  let file = $state.raw<File>();
</script>

<script lang="ts">
  import Choice from "../../design/Choice.svelte";
  import Icon from "../../design/Icon.svelte";
  import Scope from "../keys/Scope.svelte";
  import { currentPrefix, readable } from "../keys/scope.ts";
  import { only } from "../keys/span.ts";
  import { readValue } from "../keys/store.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { etcdctl } from "../shell/session.svelte.ts";
  import Differences from "../time/Differences.svelte";
  import Restore from "../time/Restore.svelte";
  import Empty from "../ui/Empty.svelte";
  import { plural, size } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import { compare, differs, planFrom } from "./compare.ts";
  import { readSnapshot, storedValue } from "./snapshot.ts";

  const FILTERS = [
    { value: "", text: "Differences" },
    { value: "all", text: "All keys" },
  ];
  const MEANINGS = {
    created: "Only in the cluster",
    changed: "From the snapshot to the live value",
    deleted: "Only in the snapshot",
    equal: "In the snapshot and in the cluster",
  };

  let picker: HTMLInputElement;
  let progress = $state(0);
  const opened = resource(async (signal) => file && readSnapshot(file, readable(currentPrefix()), signal));
  const compared = resource(async (signal) => {
    const snapshot = opened.loading ? undefined : opened.value;
    progress = 0;
    return (
      snapshot && {
        snapshot,
        ...(await compare(snapshot, snapshot.span, signal, (keys) => (progress = keys))),
      }
    );
  });
  const all = $derived(compared.value?.items ?? []);
  const items = $derived(route.get("show") ? all : all.filter(differs));

  function picked() {
    file = picker.files?.[0] ?? file;
    // So that the same name can be chosen again.
    picker.value = "";
  }

  useCommands(() => [
    { title: "Open a snapshot", key: "o", run: () => picker.click() },
    { title: "Compare again", key: "r", run: compared.reload },
  ]);
</script>

<Frame title="Snapshots" fill>
  {#snippet tools()}
    <Scope />
    <button class={["button", { main: !file }]} onclick={() => picker.click()}>
      <Icon name="archive" />Open a snapshot
    </button>
    <input type="file" hidden bind:this={picker} onchange={picked} />
  {/snippet}
  <Problem error={opened.error ?? compared.error} retry={opened.reload} />
  {#if !file}
    <Empty title="Compare a snapshot with the live data" command={etcdctl("snapshot save backup.db")}>
      Open a snapshot of Tenet or etcd to see its keys and what has changed since, and to bring keys back. The
      file is read in this browser, not uploaded. This line takes one:
    </Empty>
  {:else if opened.loading || compared.loading}
    <p class="soft figures" role="status">
      {opened.loading ? `Reading ${file.name}…` : `Compared ${plural(progress, "key")}…`}
    </p>
  {:else if compared.value}
    {const { snapshot, revision } = $derived(compared.value)}
    <div class="row">
      <Choice
        label="Show"
        options={FILTERS}
        value={route.get("show")}
        choose={(show) => route.set({ show })}
      />
      <p class="soft small about">
        <strong>{file.name}</strong> · {size(file.size)} · {plural(snapshot.keys.size, "key")} here at revision
        {snapshot.revision} ·
        <span class={{ warn: !snapshot.isVerified }}>
          checksum {snapshot.isVerified ? "verified" : "not verified"}
        </span>
      </p>
      <button class="button" onclick={compared.reload}>Refresh</button>
      {#if all.some(differs)}
        <Restore
          text="Restore from the snapshot"
          span={snapshot.span}
          seen={revision}
          plan={(signal) => planFrom(snapshot, snapshot.span, signal)}
          ondone={compared.reload}
        />
      {/if}
    </div>
    {#if items.length}
      <Differences
        {items}
        seen={revision}
        describe={({ kind }) => MEANINGS[kind]}
        read={({ key }, signal) =>
          Promise.all([storedValue(snapshot, key), readValue(key, revision, signal)])}
        plan={({ key }, signal) => planFrom(snapshot, only(key), signal)}
        onrestored={compared.reload}
      >
        <span class="soft">up to revision {revision}</span>
      </Differences>
    {:else}
      <Empty title="No differences">
        At revision {revision} the cluster has the same keys and values here as the snapshot.
      </Empty>
    {/if}
  {/if}
</Frame>

<style>
  .about {
    flex: 1 1 16rem;
    overflow-wrap: anywhere;
  }
</style>
