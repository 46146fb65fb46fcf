<!-- The command palette: finds commands by their words, and keys by their beginning. -->
<script lang="ts">
  import { fromWire, parse, prefixEnd, prefixRange, show } from "../api/bytes.ts";
  import { call } from "../api/client.ts";
  import type { RangeResponse } from "../api/messages.ts";
  import { PALETTE_KEYS_MAX } from "../limits.ts";
  import { commands, type Command } from "./commands.svelte.ts";
  import { resource } from "./resource.svelte.ts";
  import { go } from "./router.svelte.ts";
  import { session } from "./session.svelte.ts";

  let { close }: { close: () => void } = $props();
  let dialog: HTMLDialogElement;
  let query = $state("");
  let chosen = $state(0);

  const keys = resource(async (signal) => {
    const prefix = parse(query);
    if (!prefix || !session.may("read", prefix, prefixEnd(prefix))) return [];
    const request = { ...prefixRange(prefix), limit: PALETTE_KEYS_MAX, keys_only: true, serializable: true };
    const { kvs = [] } = await call<RangeResponse>("kv/range", request, signal);
    return kvs.map(({ key }) => show(fromWire(key)));
  });

  const found: Command[] = $derived.by(() => {
    if (!query) return commands();
    const words = query.toLowerCase().split(" ");
    const prefix = query;
    return [
      ...commands().filter(({ title }) => words.every((word) => title.toLowerCase().includes(word))),
      ...(keys.value ?? [])
        .filter((key) => key.startsWith(prefix))
        .map((key) => ({ title: `Open ${key}`, run: () => go("keys", { key }) })),
      { title: `Browse keys under ${prefix}`, run: () => go("keys", { prefix }) },
      { title: `Watch keys under ${prefix}`, run: () => go("watch", { prefix }) },
    ];
  });

  function run(command?: Command) {
    // Closing gives the focus back, which the command may then move.
    dialog.close();
    close();
    command?.run();
  }

  function pressed(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: found.length - 1 }[event.key];
    if (step) chosen = (chosen + step) % found.length;
    else if (event.key === "Enter") run(found[chosen]);
    else return;
    event.preventDefault();
  }

  const reveal = (option: Element) => option.scrollIntoView({ block: "nearest" });
</script>

<dialog
  class="card"
  aria-label="Commands"
  bind:this={dialog}
  oncancel={() => run()}
  onclick={({ target }) => target === dialog && run()}
  {@attach (element) => element.showModal()}
>
  <input
    role="combobox"
    aria-label="Command or key"
    aria-expanded="true"
    aria-controls="commands"
    aria-activedescendant="command-{chosen}"
    placeholder="Type a command, or the beginning of a key"
    spellcheck="false"
    bind:value={query}
    oninput={() => (chosen = 0)}
    onkeydown={pressed}
  />
  <div id="commands" role="listbox" aria-label="Commands">
    {#each found as command, index (index)}
      <button
        id="command-{index}"
        role="option"
        tabindex="-1"
        aria-selected={index === chosen}
        onclick={() => run(command)}
        {@attach index === chosen && reveal}
      >
        <span class="cut">{command.title}</span>
        {#if command.key}<kbd>{command.key}</kbd>{/if}
      </button>
    {/each}
  </div>
</dialog>

<style>
  dialog {
    width: 40rem;
    margin-top: 12vh;
    padding: 0;
    color: inherit;
    box-shadow: 0 1rem 3rem rgb(10 20 30 / 0.25);
  }
  dialog::backdrop {
    background: rgb(10 20 30 / 0.4);
  }
  input,
  button {
    width: 100%;
    border: 0;
    outline: none;
    background: none;
  }
  input {
    padding: var(--gap-4) 1.25rem;
    font-size: var(--large);
  }
  div {
    max-height: 55vh;
    padding: var(--gap-2);
    overflow: auto;
    border-top: 1px solid var(--line);
  }
  button {
    display: flex;
    justify-content: space-between;
    padding: var(--gap-2) var(--gap-3);
    border-radius: var(--round);
    cursor: pointer;
  }
  button:hover,
  [aria-selected="true"] {
    background: var(--chosen);
  }
</style>
