<!-- The dialog that creates or edits a key. -->
<script lang="ts">
  import { tick } from "svelte";
  import { parse, show } from "../api/bytes.ts";
  import { toast } from "../shell/dialogs.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import Editor from "../ui/Editor.svelte";
  import Form from "../ui/Form.svelte";
  import { abridge } from "../ui/format.ts";
  import Collisions from "../values/Collisions.svelte";
  import { isJson } from "../values/json.ts";
  import { drafts, type Draft } from "./draft.svelte.ts";

  let { draft }: { draft: Draft } = $props();
  let open = $state(true);
  let error = $state.raw<unknown>();
  /** What was typed meanwhile would be lost with the draft. */
  let isSaving = $state(false);

  // The draft is put away after the dialog has closed, which gives the focus back.
  $effect(() => {
    if (!open) drafts.close();
  });

  function settle() {
    draft.settle();
    error = undefined;
  }

  async function discard(finished: Draft) {
    open = false;
    await tick();
    drafts.discard(finished);
  }

  async function submit() {
    const saved = draft;
    isSaving = true;
    await saved.save().finally(() => (isSaving = false));
    await discard(saved);
    drafts.saves++;
    toast("Saved");
    if (saved.isNew && location.hash === saved.origin)
      route.set({ key: show(parse(saved.name)), dir: null, view: null });
  }
</script>

<Form
  title={draft.isNew ? "New key" : "Edit the key"}
  action="Save"
  disabled={draft.undecided > 0}
  bind:open
  bind:error
  {submit}
>
  {#if draft.isNew}
    <label class="labelled">
      Key <input class="field mono" required spellcheck="false" bind:value={draft.name} />
    </label>
  {:else}
    <p class="mono">{abridge(draft.name)}</p>
  {/if}
  {#if drafts.kept.includes(draft)}
    <p class="row apart">
      This is your unsaved draft.
      <button type="button" class="button" onclick={() => discard(draft)}>Discard the draft</button>
    </p>
  {/if}
  {#if draft.regions}
    <div><Collisions regions={draft.regions} bind:choices={draft.choices} /></div>
    <p class="row apart">
      <span class="soft small" role="status">
        {draft.choices.length - draft.undecided} of {draft.choices.length} chosen
      </span>
      <button type="button" class="button" disabled={draft.undecided > 0} onclick={settle}>
        Edit the result
      </button>
    </p>
  {:else}
    <div inert={isSaving}>
      <Editor
        label="New value"
        bind:value={draft.text}
        language={draft.form.language}
        original={draft.isMerged && draft.seen ? draft.base : undefined}
      />
    </div>
    {#if draft.form.language === "json" && !isJson(draft.text)}
      <p class="warn small" role="status">This is no longer valid JSON. It would be saved as it stands.</p>
    {:else}
      <p class="soft small">
        {#if draft.isMerged && draft.seen}The marks show what you change in revision {draft.seen
            .mod_revision}.{/if}
        {draft.form.note}
        {draft.seen?.lease ? "The key keeps its lease." : ""}
      </p>
    {/if}
  {/if}
</Form>

<style>
  div {
    display: flex;
    flex-direction: column;
    height: min(24rem, 45vh);
  }
</style>
