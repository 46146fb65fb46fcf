<!-- The field for the prefix of a page, and for a user with limited rights the places to choose from. -->
<script lang="ts">
  import { describeKeys } from "../access/rights.ts";
  import { prefixEnd, show } from "../api/bytes.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import { currentPrefix, placeOf, readGrants } from "./scope.ts";

  const prefix = $derived(currentPrefix());
  const isPartial = $derived(!session.may("read", prefix, prefixEnd(prefix)));
  const choose = (prefix: string) => route.set({ prefix, key: null, dir: null });
  let field: HTMLInputElement;

  // The default depends on the user's rights. In the address, it stays when they change.
  $effect(() => {
    if (prefix && !route.get("prefix")) route.set({ prefix: show(prefix) }, { replace: true });
  });

  useCommands(() => [{ title: "Type a prefix", key: "p", run: () => field.select() }]);
</script>

<label class="row">
  <span class="soft">Under</span>
  <input
    bind:this={field}
    class="field mono"
    placeholder="any prefix"
    spellcheck="false"
    autocapitalize="off"
    value={show(prefix)}
    onchange={({ currentTarget }) => choose(currentTarget.value)}
  />
</label>
{#if isPartial}<span class="badge warn">Limited by your rights</span>{/if}
{#if !session.may("read", "", "\0") && readGrants().length > 1}
  <select
    class="field"
    aria-label="What you may read"
    value={show(prefix)}
    onchange={({ currentTarget }) => choose(currentTarget.value)}
  >
    {#each readGrants() as grant, index (index)}
      <option value={show(placeOf(grant))}>{describeKeys(grant)}</option>
    {/each}
  </select>
{/if}

<style>
  label {
    flex: 0 1 19rem;
  }
  input {
    flex: 1;
    width: 6rem;
  }
</style>
