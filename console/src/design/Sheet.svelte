<!-- A modal sheet. The browser's dialog element keeps the focus inside and restores it. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Icon from "./Icon.svelte";

  interface Props {
    title: string;
    open: boolean;
    children: Snippet;
  }
  let { title, open = $bindable(), children }: Props = $props();
  let dialog: HTMLDialogElement;

  $effect(() => {
    if (open && !dialog.open) dialog.showModal();
    if (!open && dialog.open) dialog.close();
  });

  function pressed(event: MouseEvent) {
    // Only a click next to the sheet has the dialog itself as its target. The second of a double click
    // gets there if the first has made the sheet smaller.
    if (event.target === dialog && event.detail < 2) open = false;
  }
</script>

<dialog bind:this={dialog} aria-label={title} onclose={() => (open = false)} onclick={pressed}>
  <div class="sheet">
    <header>
      <h2>{title}</h2>
      <button class="button plain icon" aria-label="Close" onclick={() => (open = false)}>
        <Icon name="close" />
      </button>
    </header>
    {#if open}{@render children()}{/if}
  </div>
</dialog>

<style>
  dialog {
    width: min(44rem, calc(100vw - 2rem));
    max-height: calc(100dvh - 2rem);
    padding: 0;
    border: 1px solid var(--line);
    border-radius: calc(2 * var(--round));
    background: var(--surface);
    color: var(--ink);
    box-shadow: 0 1rem 3rem rgb(10 20 30 / 0.25);
  }
  dialog::backdrop {
    background: rgb(10 20 30 / 0.4);
  }
  .sheet {
    padding: var(--gap-4) var(--gap-6) var(--gap-6);
  }
  header {
    display: flex;
    align-items: center;
    justify-content: space-between;
    margin-bottom: var(--gap-3);
  }
  h2 {
    font-size: var(--title);
  }
</style>
