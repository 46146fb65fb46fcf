<!-- The page: the cluster with its logs, the lesson and details next to it, the timeline below. -->
<script lang="ts">
  import { onMount, tick, untrack } from "svelte";
  import { innerHeight } from "svelte/reactivity/window";
  import { copyText } from "../../design/clipboard.ts";
  import Icon from "../../design/Icon.svelte";
  import Sheet from "../../design/Sheet.svelte";
  import { Address } from "../address.ts";
  import { provideLab } from "../context.ts";
  import { pressed } from "../keys.ts";
  import { Lab } from "../lab.svelte.ts";
  import { lessons, type Lesson } from "../lessons/index.ts";
  import { BadLink, FIRST, fromLink } from "../link.ts";
  import { Progress } from "../progress.ts";
  import { ids } from "../quorum.ts";
  import Anew from "./Anew.svelte";
  import Caption from "./Caption.svelte";
  import { keepFocus } from "./focus.ts";
  import Guide from "./Guide.svelte";
  import Help from "./Help.svelte";
  import LessonList from "./LessonList.svelte";
  import Logs from "./Logs.svelte";
  import Side from "./Side.svelte";
  import Splitter from "./Splitter.svelte";
  import Stage from "./Stage.svelte";
  import Timeline from "./Timeline.svelte";
  import Tools from "./Tools.svelte";

  const lab = new Lab();
  provideLab(lab);
  const address = new Address();
  const progress = new Progress();
  let lesson = $state.raw<Lesson | null>(lessons[0]!);
  /** The lesson whose cluster is shown. Until the server has responded, it is still the last cluster. */
  let staged = $state.raw<Lesson | null>(null);
  let sheet = $state<"help" | "lessons" | "anew" | null>(null);
  let tab = $state<"events" | "selected" | "rules">("events");
  let copied = $state(false);
  /** The run that was shown when a link was entered. It must not replace that link in the address. */
  let left = lab.run;
  const size = $derived(lab.state ? ids(lab.state).length : 0);
  /** Whether the logs below the cluster would leave it too little height. */
  const crowded = $derived(innerHeight.current! < 540 + 60 * Math.max(size, 3));

  /** Changes the lesson. Returns what to call when its cluster is shown. */
  function choose(next: Lesson | null): () => void {
    lesson = next;
    staged = null;
    return () => (staged = next);
  }

  async function arrive() {
    let place = null;
    let complaint = "";
    left = lab.run;
    try {
      place = fromLink(address.read());
    } catch (error) {
      if (!(error instanceof BadLink)) throw error;
      complaint = `This link cannot be opened: ${error.message}. Here is a new cluster instead.`;
    }
    const shown = choose(place ? (lessons.find(({ id }) => id === place.lesson) ?? null) : lessons[0]!);
    let opened = await lab.open(place?.input ?? FIRST, place?.at_us ?? 0, shown);
    if (!opened && place && !lab.notice?.retry) {
      complaint = `This link cannot be opened: ${lab.notice?.text ?? ""}. Here is a new cluster instead.`;
      lab.notice = { text: complaint };
      opened = await lab.open(FIRST, 0, choose(lessons[0]!));
    }
    if (complaint && opened) lab.notice = { text: complaint };
    lab.playing = opened && !lab.still && !place;
  }

  function begin(next: Lesson | null, input = next?.input) {
    sheet = null;
    const shown = choose(next);
    tab = "events";
    if (input) void lab.begin(input, shown).then((opened) => (lab.playing = opened && !lab.still));
  }
  async function share() {
    write();
    copied = await copyText(new URL(link(), location.href).href);
    if (copied) setTimeout(() => (copied = false), 2500);
    else
      lab.notice = { text: "The browser does not let this page copy. Copy the link from the address bar." };
  }
  const link = () => lab.link(staged?.id ?? null);
  /** Updates the page's address to a link to the current view. */
  function write() {
    if (lab.run !== left) address.write(link());
  }

  /** Asks the document: `sheet` learns of Escape only later, and a key meanwhile would be lost. */
  const isCovered = () => document.querySelector("dialog[open]") !== null;

  const doors = {
    help: () => (sheet = "help"),
    lessons: () => (sheet = "lessons"),
    search: async () => {
      tab = "events";
      await tick();
      document.querySelector<HTMLElement>("[data-search]")?.focus();
    },
  };

  onMount(() => {
    const motion = matchMedia("(prefers-reduced-motion: reduce)");
    const set = () => (lab.still = motion.matches);
    set();
    motion.addEventListener("change", set);
    void arrive();
    return () => motion.removeEventListener("change", set);
  });
  $effect(() => {
    if (!lab.playing) return;
    let last = performance.now();
    let frame = requestAnimationFrame(function next(now) {
      lab.frame(now - last);
      last = now;
      frame = requestAnimationFrame(next);
    });
    return () => cancelAnimationFrame(frame);
  });
  $effect(() => {
    // Actions and pauses go into the address at once. The moment changes too often for that.
    void [lab.run, staged];
    untrack(write);
    const timer = setInterval(write, lab.playing ? 2000 : 250);
    return () => clearInterval(timer);
  });
  $effect(() => {
    if (!lab.selected) return;
    tab = "selected";
    // On a phone the panel is below the picture, and both should be visible.
    void tick().then(() => document.querySelector(".side")?.scrollIntoView({ block: "nearest" }));
  });
</script>

<svelte:window
  onkeydown={(event) => !isCovered() && pressed(event, lab, doors) && event.preventDefault()}
  onhashchange={() => address.isNew && void arrive()}
  onstorage={() => progress.refresh()}
/>

<div class="page" {@attach keepFocus}>
  <header>
    <svg class="mark" viewBox="0 0 32 32" width="28" height="28" aria-hidden="true">
      <path class="counted" d="M16 5a11 11 0 0 1 9.500 16.500M23 24.500A11 11 0 0 1 5.900 20.500" />
      <path class="open" d="M5 16.500A11 11 0 0 1 12 5.800" />
    </svg>
    <h1>Raft lab</h1>
    <nav aria-label="Lab">
      <button class="button plain" data-lessons onclick={() => (sheet = "lessons")}>
        <Icon name="list" /><span>Lessons</span>
      </button>
      <button class="button plain" data-anew onclick={() => (sheet = "anew")}>
        <Icon name="plus" /><span>New cluster</span>
      </button>
      <button class="button plain" data-undo disabled={lab.past.length === 0} onclick={() => void lab.undo()}>
        <Icon name="undo" /><span>Undo</span>
      </button>
      <button class="button plain" data-share onclick={() => void share()}>
        <Icon name={copied ? "check" : "link"} /><span aria-live="polite">
          {copied ? "Copied" : "Copy link"}
        </span>
      </button>
      <button class="button plain" data-help onclick={() => (sheet = "help")}>
        <Icon name="help" /><span>Help</span>
      </button>
    </nav>
  </header>
  {#if lab.notice}
    <div class="notice" role="alert">
      <p>{lab.notice.text}</p>
      {#if lab.notice.retry}<button class="button" onclick={lab.notice.retry}>Try again</button>{/if}
      <button class="button plain icon" aria-label="Close the message" onclick={() => (lab.notice = null)}>
        <Icon name="close" />
      </button>
    </div>
  {/if}
  <main>
    {#if lab.state}
      <div class={["picture", { crowded }]} style:--members={size}>
        <Tools />
        <Stage />
        {#if lab.apart}<Splitter />{:else}<Caption />{/if}
        <Logs />
      </div>
      <aside class={{ guided: lesson !== null }}>
        {#if lesson}
          {#key lesson}<Guide
              {lesson}
              isStaged={staged === lesson}
              {begin}
              finished={({ id }) => progress.finish(id)}
            />{/key}
        {/if}
        <Side bind:tab />
      </aside>
    {/if}
  </main>
  {#if lab.state}<Timeline />{/if}
</div>

<Sheet title="Lessons" bind:open={() => sheet === "lessons", (open) => open || (sheet = null)}>
  <LessonList finished={progress.finished} choose={begin} />
</Sheet>
<Sheet title="New cluster" bind:open={() => sheet === "anew", (open) => open || (sheet = null)}>
  <Anew input={lab.input} begin={(input) => begin(null, input)} />
</Sheet>
<Sheet title="Help" bind:open={() => sheet === "help", (open) => open || (sheet = null)}>
  <Help />
</Sheet>

<style>
  .page {
    display: grid;
    grid-template-rows: auto auto 1fr auto;
    grid-template-columns: minmax(0, 1fr);
    min-height: 100dvh;
  }
  header {
    display: flex;
    align-items: center;
    gap: var(--gap-2);
    padding: var(--gap-2) var(--gap-4);
  }
  h1 {
    font-size: var(--large);
  }
  nav {
    display: flex;
    margin-left: auto;
  }
  .mark {
    fill: none;
    stroke-width: 5;
  }
  .counted {
    stroke: var(--ink);
  }
  .open {
    stroke: var(--line-strong);
  }
  .notice {
    grid-row: 2;
    display: flex;
    align-items: center;
    gap: var(--gap-3);
    padding: var(--gap-2) var(--gap-4);
    border-block: 1px solid var(--broken);
    background: color-mix(in srgb, var(--broken) 8%, var(--surface));
  }
  .notice p {
    flex: 1;
  }
  main {
    grid-row: 3;
    display: grid;
    grid-template-columns: minmax(0, 1fr) 24rem;
    min-height: 0;
  }
  .picture {
    display: grid;
    grid-template-rows: auto minmax(max(20rem, 3.4rem * var(--members)), 1fr) max-content max-content;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--gap-2);
    overflow-y: auto;
    padding: var(--gap-2) var(--gap-4) var(--gap-3);
  }
  aside {
    display: grid;
    grid-template-rows: minmax(0, 1fr);
    min-height: 0;
    border-left: 1px solid var(--line);
    background: var(--surface);
  }
  aside.guided {
    grid-template-rows: minmax(0, max-content) minmax(9rem, 1fr);
  }
  .guided > :global(:last-child) {
    border-top: 1px solid var(--line);
  }
  .page > :global(.timeline) {
    grid-row: 4;
    position: sticky;
    bottom: 0;
    z-index: 1;
  }

  @media (min-width: 60rem) and (min-height: 40rem) {
    .page {
      height: 100dvh;
    }
  }
  @media (min-width: 75rem) {
    /* The logs are next to the cluster. */
    .picture.crowded {
      grid-template-rows: auto minmax(max(22rem, 3.8rem * var(--members)), 1fr) max-content;
      grid-template-columns: minmax(34rem, 1fr) minmax(0, 29rem);
      column-gap: var(--gap-6);
    }
    .crowded > :global(:not(.stage, .logs)) {
      grid-column: 1 / -1;
    }
    .crowded > :global(.logs) {
      grid-area: 2 / 2;
      align-self: center;
    }
  }
  @media (max-width: 60rem) {
    /* One column, with the lesson first. */
    main {
      display: flex;
      flex-direction: column;
      gap: var(--gap-2);
    }
    .picture,
    aside,
    aside.guided {
      display: contents;
    }
    main :global(.guide) {
      order: -2;
      background: var(--surface);
    }
    .picture > :global(*) {
      margin-inline: var(--gap-4);
    }
    .picture > :global(.stage) {
      order: -1;
      height: calc(15.5rem + 2.6rem * var(--members));
      margin-inline: 0;
    }
    .picture > :global(.caption),
    .picture > :global(.splitter),
    :global(main:has([data-panel]) .side) {
      order: -1;
    }
    main :global(.side) {
      height: 24rem;
      scroll-margin-bottom: 6.5rem;
      border-top: 1px solid var(--line);
      background: var(--surface);
    }
  }
  @media (max-width: 48rem) {
    nav span {
      position: absolute;
      width: 1px;
      height: 1px;
      overflow: hidden;
      clip-path: inset(50%);
    }
  }
</style>
