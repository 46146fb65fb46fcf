<!-- The dialog that creates or edits a key. If someone else was quicker, it merges instead of saving. -->
<script lang="ts">
  import { fromWire, parse, show, type Bytes } from "../api/bytes.ts";
  import type { KeyValue } from "../api/messages.ts";
  import { toast } from "../shell/dialogs.svelte.ts";
  import Editor from "../ui/Editor.svelte";
  import Form from "../ui/Form.svelte";
  import { plural } from "../ui/format.ts";
  import { formOf, merge } from "../values/editing.ts";
  import { isJson } from "../values/json.ts";
  import { save } from "./store.ts";

  let { onsaved }: { onsaved: (key: Bytes) => void } = $props();

  let open = $state(false);
  let isNew = $state(false);
  let name = $state("");
  let text = $state("");
  /** What the draft is based on, and what a save is guarded by. */
  let seen = $state.raw<KeyValue | null>(null);
  let form = $state.raw(formOf(""));
  let isMerged = $state(false);
  let isResumed = $state(false);
  let newest: [Bytes, KeyValue | null];
  const base = $derived(form.toText(fromWire(seen?.value)));

  /** Opens the dialog. A draft that was closed without saving is still there. */
  export function begin(key: Bytes, current: KeyValue | null) {
    newest = [key, current];
    [open, isResumed] = [true, text !== base];
    if (!isResumed) reset();
  }

  function reset() {
    [name, seen] = [show(newest[0]), newest[1]];
    form = formOf(fromWire(seen?.value));
    [text, isNew, isMerged, isResumed] = [base, !seen, false, false];
  }

  async function submit() {
    const [key, mine] = [parse(name), form.toBytes(text)];
    const { succeeded, theirs } = await save(key, mine, seen);
    if (!succeeded) throw new Error(`Not saved: ${rebase(mine, theirs)}`);
    reset();
    toast("Saved");
    onsaved(key);
  }

  /** Bases the draft on what someone else has written. Returns what to tell about it. */
  function rebase(mine: Bytes, theirs: KeyValue | null): string {
    if (isNew) return "this key exists. Choose another name, or open the key and edit it.";
    const before = fromWire(seen?.value);
    [seen, isMerged] = [theirs, theirs !== null];
    if (!theirs) return "someone else has deleted this key. Save again to create it anew.";
    form = formOf(before, mine, fromWire(theirs.value));
    const merged = merge(form.toText(mine), form.toText(before), base);
    text = merged.text;
    const outcome = merged.conflicts
      ? `Your changes collide in ${plural(merged.conflicts, "place")}: choose what stays`
      : "Both changes are merged above: check the result";
    return `someone else wrote revision ${theirs.mod_revision} meanwhile. ${outcome}, and save again.`;
  }
</script>

<Form title={isNew ? "New key" : "Edit the key"} action="Save" bind:open {submit}>
  {#if isNew}
    <label class="labelled">
      Key <input class="field mono" required spellcheck="false" bind:value={name} />
    </label>
  {:else}
    <p class="mono">{name}</p>
  {/if}
  {#if isResumed}
    <p class="row apart">
      This is your unsaved draft. <button type="button" class="button" onclick={reset}>
        Discard the draft
      </button>
    </p>
  {/if}
  <div>
    <Editor
      label="New value"
      bind:value={text}
      language={form.language}
      original={isMerged ? base : undefined}
    />
  </div>
  {#if form.language === "json" && !isJson(text)}
    <p class="warn small" role="status">This is no longer valid JSON. It would be saved as it stands.</p>
  {:else}
    <p class="soft small">{form.note} {seen?.lease ? "The key keeps its lease." : ""}</p>
  {/if}
</Form>

<style>
  div {
    display: flex;
    flex-direction: column;
    height: min(24rem, 45vh);
  }
</style>
