<!-- The settings, and the keys that work in the present view. -->
<script lang="ts">
  import Choice from "../../design/Choice.svelte";
  import { commands } from "./commands.svelte.ts";
  import { settings, THEMES } from "./settings.svelte.ts";

  const keys = $derived([
    { key: "Ctrl K", title: "All commands" },
    { key: "↓ ↑ j k", title: "Move in a list" },
    { key: "Esc", title: "Leave a field or a dialog" },
    ...commands().filter(({ key }) => key),
  ]);
</script>

<div class="row apart">
  <Choice
    label="Theme"
    options={THEMES}
    value={settings.theme}
    choose={(theme) => (settings.theme = theme)}
  />
  <label><input type="checkbox" bind:checked={settings.largePrint} /> Large print</label>
  <label><input type="checkbox" bind:checked={settings.shortcuts} /> Letters are commands</label>
</div>
<dl>
  {#each keys as { key, title }, index (index)}
    <div class="row apart">
      <dt>{title}</dt>
      <dd><kbd>{key}</kbd></dd>
    </div>
  {/each}
</dl>

<style>
  dl {
    margin-top: var(--gap-4);
    columns: 17rem;
    column-gap: 2rem;
  }
  dl div {
    padding: var(--gap-1) 0;
    border-top: 1px solid var(--line);
    break-inside: avoid;
  }
</style>
