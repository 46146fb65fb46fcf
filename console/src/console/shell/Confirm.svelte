<!-- A question before a change: what will happen, and the line that does the same. -->
<script lang="ts">
  import CommandLine from "../ui/CommandLine.svelte";
  import Form from "../ui/Form.svelte";
  import type { Question } from "./dialogs.svelte.ts";

  let { question, answer }: { question: Question; answer: (yes: boolean) => void } = $props();
  let open = $state(true);
  let typed = $state("");
  let yes = false;

  // The answer follows the closing of the dialog, which gives the focus back.
  $effect(() => {
    if (!open) answer(yes);
  });
</script>

<Form
  title={question.title}
  action={question.action}
  danger={question.danger ?? false}
  disabled={typed !== (question.type ?? "")}
  bind:open
  submit={() => (yes = true)}
>
  <p>{question.text}</p>
  <CommandLine command={question.command} />
  {#if question.type}
    <label class="labelled">
      Type {question.type} to confirm
      <input class="field" autocomplete="off" autocapitalize="off" bind:value={typed} />
    </label>
  {/if}
</Form>
