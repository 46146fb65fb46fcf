<!-- The dialog of the open draft, and a reminder of each other one. -->
<script lang="ts">
  import { parse } from "../api/bytes.ts";
  import { route } from "../shell/router.svelte.ts";
  import Change from "../ui/Change.svelte";
  import { drafts, type Draft } from "./draft.svelte.ts";
  import Edit from "./Edit.svelte";
  import KeyEnd from "./KeyEnd.svelte";

  function resume(draft: Draft) {
    route.open(draft.origin);
    drafts.open = draft;
  }
</script>

<svelte:window onhashchange={() => drafts.close()} />

{#each drafts.kept as draft (draft)}
  <section class="row" aria-label="Unsaved edit of {draft.name}">
    <strong class="warn">Unsaved edit</strong>
    <KeyEnd key={parse(draft.name)} />
    <Change onclick={() => resume(draft)}>Go on editing</Change>
    <button class="button plain" onclick={() => drafts.discard(draft)}>Discard</button>
  </section>
{/each}
{#each drafts.open ? [drafts.open] : [] as draft (draft)}<Edit {draft} />{/each}

<style>
  section {
    padding: var(--gap-1) min(var(--gap-6), 3vw);
    border-bottom: 1px solid var(--line);
    background: color-mix(in srgb, var(--warn) 9%, var(--surface));
  }
  section > :global(.cut) {
    flex-basis: 10rem;
  }
</style>
