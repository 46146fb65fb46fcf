<!-- The keys under a prefix as a whole, and what can be done with them. -->
<script lang="ts">
  import Icon, { type IconName } from "../../design/Icon.svelte";
  import { prefixEnd, show, type Bytes } from "../api/bytes.ts";
  import { attempt, confirm } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { href, route } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import { planReturn } from "../time/changes.ts";
  import Restore from "../time/Restore.svelte";
  import Change from "../ui/Change.svelte";
  import CommandLine from "../ui/CommandLine.svelte";
  import { abridge, plural } from "../ui/format.ts";
  import Problem from "../ui/Problem.svelte";
  import { commandFor, getCommand } from "./commands.ts";
  import { currentPrefix, readable } from "./scope.ts";
  import { under } from "./span.ts";
  import { countKeys, remove } from "./store.ts";

  interface Props {
    prefix: Bytes;
    revision: string;
    isPast: boolean;
    /** Whether the revision is read from the archive, where etcdctl cannot follow. */
    isArchived: boolean;
    onchange: () => void;
  }
  let { prefix, revision, isPast, isArchived, onchange }: Props = $props();

  const span = $derived(readable(prefix));
  const counted = resource((signal) => countKeys(span, revision, isPast, signal));
  const keys = $derived(plural(counted.value, "key"));
  const past = $derived(isPast ? revision : "");
  const to = (page: string, more = {}) => href(page, { prefix: show(prefix), ...more });
  const links: [IconName, string, string][] = $derived([
    ["search", "Search in keys and values", to("search", { rev: past })],
    ["clock", isPast ? "See what has changed since" : "See what has changed", to("changes", { from: past })],
    ["undo", "Find deleted keys", to("changes", { only: "deleted" })],
    ["pulse", "Watch changes as they happen", to("watch")],
  ]);

  async function deleteAll() {
    const [doomed, seen] = [under(prefix), revision];
    const isSure = await confirm({
      title: `Delete ${keys}?`,
      text: `This deletes everything under ${abridge(show(prefix))}. It stays in the history until the next compaction.`,
      action: "Delete all",
      danger: true,
      type: show(prefix),
      command: commandFor("del --prefix", prefix),
    });
    if (!isSure) return;
    await attempt(() => remove(doomed, seen), `Deleted ${keys}`);
    onchange();
  }
</script>

<h2 class={{ mono: prefix }}>{abridge(show(prefix)) || "All keys"}</h2>
<Problem error={counted.error} retry={onchange} />
<p class="soft">
  {counted.value ? keys : "Keys"} at revision {revision}. Choose one to see its value and its history.
</p>
<ul>
  {#each links as [icon, text, link] (icon)}
    <li><a class="button plain" href={link}><Icon name={icon} />{text}</a></li>
  {/each}
</ul>
<div class="row">
  {#if prefix !== currentPrefix()}
    <button class="button" onclick={() => route.set({ prefix: show(prefix), dir: null })}>
      <Icon name="folder" />Show only this
    </button>
  {/if}
  {#if isPast}
    <Restore
      text="Restore this state"
      {span}
      plan={(signal, onread) => planReturn({ span, since: revision }, signal, onread)}
      ondone={() => route.set({ rev: null })}
    />
  {:else if prefix && session.may("write", prefix, prefixEnd(prefix))}
    <Change danger disabled={counted.loading || !Number(counted.value)} onclick={deleteAll}>
      <Icon name="trash" />Delete directory
    </Change>
  {/if}
</div>
{#if !isArchived}<CommandLine command={getCommand(prefix, past, "--prefix", "--keys-only")} />{/if}

<style>
  h2.mono {
    font-size: 1rem;
  }
  ul {
    margin-left: calc(-1 * var(--gap-3));
  }
  .row {
    margin-bottom: auto;
  }
</style>
