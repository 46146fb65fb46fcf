<!-- What surrounds every page: the bar at the top, the navigation, and the commands that work everywhere. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import Sheet from "../../design/Sheet.svelte";
  import type { Status } from "../api/messages.ts";
  import StandBy from "../cluster/StandBy.svelte";
  import Drafts from "../keys/Drafts.svelte";
  import ArchiveProgress from "../time/ArchiveProgress.svelte";
  import { copy } from "../ui/Copy.svelte";
  import { dispatch, useCommands } from "./commands.svelte.ts";
  import Dialogs from "./Dialogs.svelte";
  import Help from "./Help.svelte";
  import Navigation from "./Navigation.svelte";
  import Outlet from "./Outlet.svelte";
  import Palette from "./Palette.svelte";
  import { href, route } from "./router.svelte.ts";
  import { session } from "./session.svelte.ts";
  import { settings, THEMES } from "./settings.svelte.ts";
  import { outageOf, provideStatus } from "./status.ts";

  let { status, isReachable }: { status: Status; isReachable: boolean } = $props();
  let palette = $state(false);
  let help = $state(false);
  let main: HTMLElement;
  const hasAlarm = $derived(status.errors?.some((error) => /NOSPACE|CORRUPT/.test(error)));
  const trouble = $derived(outageOf({ ...status, isReachable }) || (hasAlarm ? "Alarm" : ""));

  provideStatus(() => ({ ...status, isReachable }));
  useCommands(() => [
    {
      title: session.writable ? "Make read-only" : "Allow changes",
      run: () => (session.writable = !session.writable),
    },
    { title: "Copy a link to this view", key: "L", run: () => copy(location.href) },
    { title: "Keyboard and display", key: "?", run: () => (help = true) },
    ...THEMES.map(({ value, text }) => ({ title: `${text} theme`, run: () => (settings.theme = value) })),
    {
      title: settings.largePrint ? "Normal print" : "Large print",
      run: () => (settings.largePrint = !settings.largePrint),
    },
    ...(session.user ? [{ title: "Log out", run: session.logOut }] : []),
  ]);

  // The keyboard and screen readers go on in a new page, as they do after a link to another document.
  $effect(() => {
    void route.page;
    main.focus({ preventScroll: true });
    main.scrollTop = 0;
  });

  function pressed(event: KeyboardEvent) {
    if (event.key === "k" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      palette = !document.querySelector("dialog[open]");
    } else if (event.key === "Escape" && event.target instanceof HTMLInputElement) {
      // In a dialog this does nothing, since the page behind it takes no focus.
      main.focus();
    } else if (settings.shortcuts) dispatch(event);
  }
</script>

<svelte:window onkeydowncapture={pressed} />

<div class="shell">
  <header class={["row", { writable: session.writable }]}>
    <a class="brand row" href={href("")}><img src="/lab/icon.svg" alt="" width="24" height="24" />Tenet</a>
    <button class="button find" title="Go to a key or run a command" onclick={() => (palette = true)}>
      <Icon name="search" /><span class="wide">Go to a key or run a command</span><kbd class="wide">
        Ctrl K
      </kbd>
    </button>
    <span role="status">
      {#if trouble}<a class="badge bad" href={href("members")}>{trouble}</a>{/if}
    </span>
    <span class="soft small figures wide">{location.host} · revision {status.header.revision}</span>
    <button
      class={["button", { warn: session.writable }]}
      onclick={() => (session.writable = !session.writable)}
    >
      <Icon name={session.writable ? "write" : "lock"} />{session.writable ? "Changes allowed" : "Read-only"}
    </button>
    {#if session.user}
      <button class="button plain" title="Log out {session.user}" onclick={session.logOut}>
        <Icon name="leave" /><span class="wide">Log out {session.user}</span>
      </button>
    {/if}
    <button
      class="button plain icon"
      aria-label="Keyboard and display"
      title="Keyboard and display"
      onclick={() => (help = true)}
    >
      <Icon name="help" />
    </button>
  </header>
  <Navigation />
  <div class="content">
    {#if status.isLearner}<StandBy />{/if}
    <Drafts />
    <ArchiveProgress />
    <main bind:this={main} tabindex="-1"><Outlet /></main>
  </div>
</div>
<Sheet title="Keyboard and display" bind:open={help}><Help /></Sheet>
{#if palette}<Palette close={() => (palette = false)} />{/if}
<Dialogs />

<style>
  .shell {
    display: grid;
    grid-template: auto minmax(0, 1fr) / 12.5rem minmax(0, 1fr);
    height: 100dvh;
  }
  header {
    container-type: inline-size;
    grid-column: 1 / -1;
    padding: var(--gap-2) var(--gap-4);
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }
  .writable {
    box-shadow: inset 0 3px var(--warn);
  }
  .brand {
    width: 12.5rem;
    font-size: var(--large);
    font-weight: 800;
    text-decoration: none;
  }
  .find {
    margin-right: auto;
    border-color: var(--line);
    background: var(--paper);
    color: var(--ink-soft);
    font-weight: 400;
  }
  .content {
    display: flex;
    flex-direction: column;
  }
  main {
    position: relative;
    flex: 1 1 0;
    overflow: auto;
    outline: none;
  }
  /* Unlike in a media query, a rem grows here with large print. */
  @container (width < 78rem) {
    .wide {
      display: none;
    }
  }
  @media (width < 48rem) {
    .shell {
      grid-template: auto auto minmax(0, 1fr) / minmax(0, 1fr);
    }
    header {
      gap: var(--gap-1);
      padding-inline: var(--gap-3);
    }
    .button {
      padding-inline: var(--gap-2);
    }
    [role="status"]:has(a) {
      flex-basis: 100%;
      order: 1;
    }
    .brand {
      width: auto;
      margin-right: var(--gap-1);
    }
  }
</style>
