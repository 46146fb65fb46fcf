<!-- One key: its value, kept current unless a revision is given, and its history. -->
<script lang="ts">
  import Choice from "../../design/Choice.svelte";
  import Icon from "../../design/Icon.svelte";
  import { fromWire, show, type Bytes } from "../api/bytes.ts";
  import { POLL_MS } from "../limits.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { attempt, confirm, mayChange } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { href, route } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import { planReturn } from "../time/changes.ts";
  import History from "../time/History.svelte";
  import Restore from "../time/Restore.svelte";
  import Change from "../ui/Change.svelte";
  import CommandLine from "../ui/CommandLine.svelte";
  import Empty from "../ui/Empty.svelte";
  import { abridge, count, hexId } from "../ui/format.ts";
  import Problem from "../ui/Problem.svelte";
  import Value from "../values/Value.svelte";
  import { commandFor, getCommand } from "./commands.ts";
  import { drafts } from "./draft.svelte.ts";
  import KeyName from "./KeyName.svelte";
  import { only } from "./span.ts";
  import { readKey, remove } from "./store.ts";

  interface Props {
    key: Bytes;
    revision: string;
    /** Whether the revision is read from the archive, where etcdctl cannot follow. */
    isArchived: boolean;
    onchange?: () => void;
  }
  let { key, revision, isArchived, onchange }: Props = $props();

  const VIEWS = [
    { value: "", text: "Value" },
    { value: "history", text: "History" },
  ];
  const found = resource(
    (signal) => {
      void drafts.saves;
      return readKey(key, revision, signal);
    },
    {
      // The past does not change, and asking for it again could make the member restore it again.
      get everyMs() {
        return revision ? 0 : POLL_MS;
      },
    },
  );
  const kv = $derived(found.value);
  const value = $derived(fromWire(kv?.value));
  const written = $derived(kv?.mod_revision);
  const view = $derived(route.get("view"));
  const isWritable = $derived(kv && !revision && session.may("write", key));

  const beginEdit = () => drafts.begin(key, kv ?? null);

  function changed() {
    found.reload();
    onchange?.();
  }

  async function deleteKey() {
    const [doomed, seen] = [only(key), written ?? "0"];
    const isSure = await confirm({
      title: "Delete this key?",
      text: `${abridge(show(key))} can be brought back from its history until the next compaction.`,
      action: "Delete the key",
      danger: true,
      command: commandFor("del", key),
    });
    if (isSure && (await attempt(() => remove(doomed, seen), "Deleted"))) changed();
  }

  useCommands(() => [
    {
      title: "Switch between value and history",
      key: "v",
      run: () => route.set({ view: view ? null : "history" }),
    },
    ...(isWritable
      ? [
          { title: "Edit the key", key: "e", run: async () => (await mayChange()) && beginEdit() },
          { title: "Delete the key", key: "Delete", run: async () => (await mayChange()) && deleteKey() },
        ]
      : []),
  ]);
</script>

<KeyName {key} />
<div class="row apart">
  <Choice label="View" options={VIEWS} value={view} choose={(view) => route.set({ view })} />
  {#if isWritable}
    <div class="row">
      <Change onclick={beginEdit}><Icon name="write" />Edit</Change>
      <Change danger onclick={deleteKey}><Icon name="trash" />Delete</Change>
    </div>
  {:else if kv && revision && !view}
    <Restore
      text="Restore this value"
      span={only(key)}
      plan={(signal) => planReturn({ span: only(key), since: revision }, signal)}
      ondone={() => route.set({ rev: null })}
    />
  {/if}
</div>
<Problem error={found.error} retry={found.reload} />
{#if view && kv !== undefined}
  <History {key} {written} archived={isArchived ? revision : ""} onchange={changed} />
{:else if kv}
  <p class="soft small">
    Version {count(kv.version)} · written at revision {kv.mod_revision} · created at {kv.create_revision}
    {#if kv.lease}· <a href={href("leases", { id: hexId(kv.lease) })}>lease {hexId(kv.lease)}</a>{/if}
  </p>
  <Value {key} {value} />
  {#if !isArchived}<CommandLine command={getCommand(key, revision)} />{/if}
{:else if kv === null}
  <Empty title={revision ? `No such key at revision ${revision}` : "No such key"}>
    {isArchived
      ? "Choose another moment."
      : "If it was deleted after the last compaction, its history can bring it back."}
  </Empty>
{/if}
