<!-- The log-in. It takes the place of the page, whose view is in the address and whose drafts are kept. -->
<script lang="ts">
  import { POLL_MS } from "../limits.ts";
  import Problem from "../ui/Problem.svelte";
  import { resource } from "./resource.svelte.ts";
  import { session } from "./session.svelte.ts";

  let name = $state(session.user);
  let password = $state("");
  let error = $state.raw<unknown>();
  let busy = $state(false);

  // The log-in ends by itself if authentication is turned off.
  resource(() => session.refresh(), { everyMs: POLL_MS });

  function submit(event: SubmitEvent) {
    event.preventDefault();
    if (busy) return;
    [busy, error] = [true, undefined];
    session
      .logIn(name, password)
      .catch((failure) => (error = failure))
      .finally(() => (busy = false));
  }
</script>

<dialog
  class="card"
  aria-labelledby="login"
  onclose={(event) => event.currentTarget.showModal()}
  {@attach (dialog) => dialog.showModal()}
>
  <form class="stack" aria-busy={busy} onsubmit={submit}>
    <img src="/lab/icon.svg" alt="" width="40" height="40" />
    <h1 id="login">Log in to Tenet</h1>
    <p class="soft">
      {session.user
        ? "Your token is no longer valid. Log in to go on where you were."
        : `As a user of the cluster at ${location.host}.`}
      {#if session.usesJwt}This cluster signs its tokens (JWT), so every change of users or roles ends them.{/if}
    </p>
    <label class="labelled">
      User <input
        class="field"
        required
        autocomplete="username"
        autocapitalize="off"
        disabled={session.authEnabled}
        bind:value={name}
      />
    </label>
    <label class="labelled">
      Password <input class="field" type="password" autocomplete="current-password" bind:value={password} />
    </label>
    <Problem {error} />
    <button class="button main">{busy ? "Waiting for the cluster…" : "Log in"}</button>
    {#if session.user}<button type="button" class="button" onclick={session.logOut}>Change user</button>{/if}
    <p class="soft small">Nothing is stored: a reload logs you out.</p>
  </form>
</dialog>

<style>
  dialog {
    width: 24rem;
    padding: var(--gap-6);
    color: inherit;
  }
  dialog::backdrop {
    background: var(--paper);
  }
  h1 {
    font-size: var(--title);
  }
</style>
