<!-- Shows or edits a text; with `original`, as its difference from that. The editor loads on first use. -->
<script lang="ts">
  import type { EditorView } from "@codemirror/view";
  import { untrack } from "svelte";
  import { resource } from "../shell/resource.svelte.ts";
  import type { Options } from "./editor.ts";
  import Problem from "./Problem.svelte";

  type Props = Partial<Options> & { value: string; label: string };
  let { value = $bindable(), label, language = "text", readonly = false, original }: Props = $props();

  const library = resource(() => import("./editor.ts"));
  let host: HTMLElement;
  let view = $state.raw<EditorView>();
  // Each is derived by itself, so that only a changed option replaces the editor.
  const { name, syntax, isFixed, base } = $derived({
    name: label,
    syntax: language,
    isFixed: readonly,
    base: original,
  });

  $effect(() => {
    const options = { label: name, language: syntax, readonly: isFixed, original: base };
    const text = isFixed ? value : untrack(() => value);
    const created = library.value?.createEditor(host, text, options, (edited) => (value = edited));
    view = created;
    return () => created?.destroy();
  });

  $effect(() => {
    if (!view || value === view.state.doc.toString()) return;
    view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: value } });
  });
</script>

<Problem error={library.error} retry={library.reload} />
<div bind:this={host}></div>

<style>
  div {
    display: flex;
    flex: 1 1 auto;
    flex-direction: column;
    min-height: 4rem;
    max-height: 80vh;
    overflow: hidden;
    border: 1px solid var(--line);
    border-radius: var(--round);
    background: var(--surface);
  }
  div:focus-within {
    outline: 2px solid var(--ink);
    outline-offset: -1px;
  }
</style>
