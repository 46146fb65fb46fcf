<!-- A dialog with fields and one action. It stays open, with the error, if the action fails. -->
<script lang="ts">
  import { tick, type Snippet } from "svelte";
  import Sheet from "../../design/Sheet.svelte";
  import { dialogs } from "../shell/dialogs.svelte.ts";
  import Problem from "./Problem.svelte";

  interface Props {
    title: string;
    action: string;
    open: boolean;
    danger?: boolean;
    disabled?: boolean;
    submit: () => unknown;
    /** Why the action has failed. */
    error?: unknown;
    children: Snippet;
  }
  let {
    title,
    action,
    open = $bindable(),
    danger = false,
    disabled = false,
    submit,
    error = $bindable(),
    children,
  }: Props = $props();
  let busy = $state(false);

  async function submitted(event: SubmitEvent) {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    if (busy) return;
    [busy, error] = [true, undefined];
    try {
      await submit();
      open = false;
    } catch (failure) {
      if (form.isConnected) await warn(form, failure);
      else dialogs.error = failure;
    }
    busy = false;
  }

  /** The error takes the focus, so that a second Enter does not repeat the action before it is read. */
  async function warn(form: HTMLFormElement, failure: unknown) {
    error = failure;
    await tick();
    [...form.querySelectorAll<HTMLElement>("[role=alert]")].at(-1)?.focus();
  }

  const ignoreDoubleClick = (event: MouseEvent) => event.detail > 1 && event.preventDefault();

  function opened(form: HTMLFormElement) {
    error = undefined;
    void tick().then(() => form.querySelector<HTMLElement>("input, select, .main:not(.danger)")?.focus());
  }
</script>

<Sheet {title} bind:open>
  <form class="stack" aria-busy={busy} onsubmit={submitted} {@attach opened}>
    {@render children()}
    <Problem {error} />
    <div class="row">
      <button type="button" class="button" onclick={() => (open = false)}>Cancel</button>
      <button class={["button main", { danger }]} {disabled} onclick={ignoreDoubleClick}>
        {action}{busy ? "…" : ""}
      </button>
    </div>
  </form>
</Sheet>

<style>
  form {
    overflow-wrap: anywhere;
  }
  .row {
    justify-content: end;
    margin-top: var(--gap-2);
  }
</style>
