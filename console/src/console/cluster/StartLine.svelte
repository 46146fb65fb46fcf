<!-- The line that starts a member that was added and has never run. -->
<script lang="ts">
  import { untrack } from "svelte";
  import CommandLine from "../ui/CommandLine.svelte";
  import Problem from "../ui/Problem.svelte";
  import type { Member } from "./overview.ts";
  import { identities, startLine } from "./start.ts";

  let { added, members }: { added: Member; members: Member[] } = $props();

  const identity = $state(untrack(() => identities.get(added.id)) ?? { name: "", clientUrl: "" });
  const { command, error } = $derived.by(() => {
    try {
      return identity.name && identity.clientUrl ? { command: startLine(added, identity, members) } : {};
    } catch (error) {
      return { error };
    }
  });

  $effect(() => void identities.set(added.id, { ...identity }));
</script>

<div class="stack">
  <div class="row">
    <label class="labelled">Name <input class="field" bind:value={identity.name} /></label>
    <label class="labelled">
      Client URL <input class="field" placeholder="http://10.0.0.4:2379" bind:value={identity.clientUrl} />
    </label>
  </div>
  <Problem {error} />
  {#if command}
    <p>
      Run this on its machine, with the flags for TLS that the others have. It begins with a new data
      directory. Promote it once it has caught up.
    </p>
    <CommandLine {command} />
  {:else if !error}
    <p class="soft">The cluster knows only its peer URL so far. Give both to get the line that starts it.</p>
  {/if}
</div>

<style>
  label {
    flex: 1 1 12rem;
  }
</style>
