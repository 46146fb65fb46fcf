<!-- A value as what it is, as it is stored, or as hex. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { show, toArray, type Bytes } from "../api/bytes.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { toast } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { copy } from "../ui/Copy.svelte";
  import { download } from "../ui/download.ts";
  import Editor from "../ui/Editor.svelte";
  import { size } from "../ui/format.ts";
  import { hex, present, printable } from "./present.ts";

  let { key, value }: { key: Bytes; value: Bytes } = $props();

  const presented = resource((signal) => present(value, signal));
  const form = $derived(route.get("as"));
  const shown = $derived.by(() => {
    if (form === "stored") return { text: printable(value) ?? show(value), language: "text" as const };
    return form === "hex" ? hex(value) : presented.value;
  });
  const save = () => download(show(key).split("/").findLast(Boolean) ?? "value", [toArray(value)]);

  async function copyValue() {
    const stored = printable(value);
    if (stored !== null) await copy(stored);
    else if (shown && (await copy(shown.text)))
      toast("Copied as it is shown. The value is binary: download it to get its bytes.");
  }

  const actions = [
    { title: "Copy the value", icon: "copy", key: "y", run: copyValue },
    { title: "Download the value", icon: "download", run: save },
  ] as const;
  useCommands(() => [...actions]);
</script>

{#if presented.value && shown}
  <div class="row">
    <span class="badge">{presented.value.kind}</span>
    <span class="soft small">{size(value.length)}</span>
    <select
      class="field small"
      aria-label="Show the value"
      value={form}
      onchange={({ currentTarget }) => route.set({ as: currentTarget.value })}
    >
      <option value="">Decoded</option>
      <option value="stored">As stored</option>
      <option value="hex">Hex</option>
    </select>
    {#each actions as { title, icon, run } (icon)}
      <button class="button plain icon" aria-label={title} {title} onclick={run}><Icon name={icon} /></button>
    {/each}
  </div>
  {#if presented.value.problem}<p class="warn small">{presented.value.problem}</p>{/if}
  <Editor label="Value" readonly value={shown.text} language={shown.language} />
{/if}

<style>
  select {
    margin-left: auto;
  }
</style>
