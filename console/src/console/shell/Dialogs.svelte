<!-- Shows the open question, the latest notice, and the error of the latest action. -->
<script lang="ts">
  import Problem from "../ui/Problem.svelte";
  import Confirm from "./Confirm.svelte";
  import { dialogs } from "./dialogs.svelte.ts";
  import { route } from "./router.svelte.ts";

  // Neither outlasts the page that raised it.
  $effect(() => {
    void route.page;
    return () => {
      dialogs.question?.answer(false);
      dialogs.error = undefined;
    };
  });
</script>

{#each dialogs.question ? [dialogs.question] : [] as question (question)}
  <Confirm {question} answer={question.answer} />
{/each}
<aside class="stack" aria-label="Notices">
  <Problem error={dialogs.error} dismiss={() => (dialogs.error = undefined)} />
  <div role="status">
    {#if dialogs.notice}<p>{dialogs.notice}</p>{/if}
  </div>
</aside>

<style>
  aside {
    position: fixed;
    right: var(--gap-4);
    bottom: var(--gap-4);
    z-index: 10;
    max-width: min(32rem, 100vw - 2rem);
  }
  aside:not(:has(:global([role="alert"]))) {
    pointer-events: none;
  }
  p {
    padding: var(--gap-2) var(--gap-4);
    border-radius: var(--round);
    background: var(--ink);
    color: var(--paper);
    overflow-wrap: anywhere;
  }
</style>
