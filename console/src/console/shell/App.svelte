<!-- The root of the console: the log-in while one is needed, otherwise the shell. -->
<script lang="ts">
  import { probe } from "../api/client.ts";
  import type { Status } from "../api/messages.ts";
  import { POLL_MS } from "../limits.ts";
  import Problem from "../ui/Problem.svelte";
  import Login from "./Login.svelte";
  import { currentPage } from "./Outlet.svelte";
  import { resource } from "./resource.svelte.ts";
  import { session } from "./session.svelte.ts";
  import { applySettings } from "./settings.svelte.ts";
  import Shell from "./Shell.svelte";

  // Neither call needs a leader, so the console also opens when the quorum is lost.
  const status = resource(
    async () => {
      const [status] = await Promise.all([probe<Status>("maintenance/status"), session.refresh()]);
      return status;
    },
    { everyMs: POLL_MS },
  );
  // The code of the first page loads meanwhile. If that fails, the outlet says so.
  void Promise.allSettled([currentPage()?.load()]);

  $effect.pre(applySettings);
</script>

{#if status.value}
  {#key session.user}<Shell status={status.value} isReachable={!status.error} />{/key}
{:else if status.error}
  <main class="stack">
    <h1>Tenet</h1>
    <Problem error={status.error} retry={status.reload} />
  </main>
{/if}
{#if session.needsLogin}<Login />{/if}

<style>
  main {
    max-width: 36rem;
    margin: 20vh auto;
    padding: var(--gap-4);
  }
</style>
