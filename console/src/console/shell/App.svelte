<!-- The root of the console: the log-in while one is needed, otherwise the shell. -->
<script lang="ts">
  import { endToken, probe } from "../api/client.ts";
  import type { Status } from "../api/messages.ts";
  import { drafts } from "../keys/draft.svelte.ts";
  import { POLL_MS, SILENT_MS } from "../limits.ts";
  import Problem from "../ui/Problem.svelte";
  import Login from "./Login.svelte";
  import { currentPage } from "./Outlet.svelte";
  import { resource } from "./resource.svelte.ts";
  import { session } from "./session.svelte.ts";
  import { applySettings } from "./settings.svelte.ts";
  import Shell from "./Shell.svelte";

  let isSilent = $state(false);
  // Neither call needs a leader, so the console also opens when the quorum is lost.
  const status = resource(
    async () => {
      const silence = setTimeout(() => (isSilent = !session.needsLogin), SILENT_MS);
      try {
        return (await Promise.all([probe<Status>("maintenance/status"), session.refresh()]))[0];
      } finally {
        clearTimeout(silence);
        isSilent = false;
      }
    },
    { everyMs: POLL_MS },
  );
  // The code of the first page loads meanwhile. If that fails, the outlet says so.
  void Promise.allSettled([currentPage()?.load()]);

  $effect.pre(applySettings);
</script>

<svelte:window
  onbeforeunload={(event) => drafts.isAnyUnsaved && event.preventDefault()}
  onpagehide={endToken}
/>

{#if session.needsLogin}
  <Login />
{:else if status.value}
  {#key session.user}<Shell status={status.value} isReachable={!status.error && !isSilent} />{/key}
{:else if status.error}
  <main class="stack">
    <h1>Tenet</h1>
    <Problem error={status.error} retry={status.reload} />
  </main>
{/if}

<style>
  main {
    max-width: 36rem;
    margin: 20vh auto;
    padding: var(--gap-4);
  }
</style>
