<!-- The current lesson: the introduction, the tasks with their buttons, and the explanation. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { useLab } from "../context.ts";
  import { lessons, markAt, marks, type Lesson, type Offer } from "../lessons/index.ts";

  interface Props {
    lesson: Lesson;
    /** Whether the lab shows the cluster of this lesson. Its steps mean nothing in another. */
    isStaged: boolean;
    begin: (lesson: Lesson | null) => void;
    finished: (lesson: Lesson) => void;
  }
  let { lesson, isStaged, begin, finished }: Props = $props();
  const lab = useLab();

  const found = $derived(isStaged && lab.run ? marks(lab.run, lesson) : null);
  const mark = $derived(found && markAt(found, lab.count));
  const done = $derived(mark?.done ?? 0);
  const isSetBack = $derived(mark?.done === 0 && mark.place > 0);
  const step = $derived(lesson.steps[done]);
  const offer = $derived(isStaged && lab.state ? step?.offer?.(lab.state) : null);
  const next = $derived(lessons[lessons.indexOf(lesson) + 1]);
  let hint = $state(false);

  $effect(() => {
    void done;
    hint = false;
    if (step?.fleeting) lab.playing = false;
  });
  // A link to the end of a lesson does not finish it.
  let hasBegun = false;
  $effect(() => {
    if (step) hasBegun = isStaged;
    else if (hasBegun) finished(lesson);
  });

  function take(offer: Offer) {
    void lab.act(...offer.deeds);
    if (!lab.still) lab.playing = true;
  }
</script>

<section class="guide" aria-labelledby="lesson" data-lesson={lesson.id} data-done={done}>
  <header>
    <h2 id="lesson">{lesson.title}</h2>
    <button class="button plain icon" aria-label="Close the lesson" onclick={() => begin(null)}>
      <Icon name="close" />
    </button>
  </header>
  {#if isSetBack}
    <p class="again" role="status">What the earlier steps had set up is gone, so the lesson begins again.</p>
  {:else if step}
    <p class={{ read: done > 0 }}>{lesson.before}</p>
  {/if}
  <ol>
    {#each lesson.steps as { task }, place (task)}
      {#if place <= done}
        <li class={{ done: place < done }} aria-current={place === done ? "step" : undefined}>
          <span class="mark">
            {#if place < done}<Icon name="check" />{:else}{place + 1}{/if}
          </span>
          <span>
            {task}{#if place < done}<span class="unseen"> Done.</span>{/if}
          </span>
        </li>
      {/if}
    {/each}
  </ol>
  {#if step}
    <div class="tools">
      {#if offer}
        <button class="button main" data-offer onclick={() => take(offer)}>{offer.label}</button>
      {:else if isStaged && !lab.playing}
        <button class="button main" data-offer onclick={() => (lab.playing = true)}>
          <Icon name="play" />Play
        </button>
      {/if}
      <div>
        {#if !hint}<button class="button plain" onclick={() => (hint = true)}>Hint</button>{/if}
        {#if lab.input.actions.length > 0}
          <button class="button plain" onclick={() => begin(lesson)}>Again</button>
        {/if}
      </div>
    </div>
    {#if hint}<p class="soft" role="status">{step.hint}</p>{/if}
  {:else}
    <p class="after" role="status">{lesson.after}</p>
    <div class="tools">
      {#if next}<button class="button main" data-next onclick={() => begin(next)}>
          Next: {next.title}
        </button>{/if}
      <button class="button plain" onclick={() => begin(lesson)}>Again</button>
    </div>
  {/if}
</section>

<style>
  .guide {
    display: grid;
    align-content: start;
    gap: var(--gap-3);
    min-height: 17rem;
    overflow-y: auto;
    padding: var(--gap-4);
  }
  @media (max-width: 60rem) {
    .guide {
      min-height: 0;
    }
    li.done {
      display: none;
    }
  }
  header {
    display: flex;
    align-items: start;
    justify-content: space-between;
  }
  header .button {
    margin: -0.25rem -0.5rem 0 0;
  }
  h2 {
    font-size: var(--title);
  }
  .read {
    display: none;
  }
  ol {
    display: grid;
    gap: var(--gap-2);
  }
  li {
    display: grid;
    grid-template-columns: 1.5rem 1fr;
    gap: var(--gap-2);
    font-weight: 600;
  }
  li.done {
    color: var(--ink-soft);
    font-weight: 400;
  }
  .mark {
    display: grid;
    place-items: center;
    width: 1.5rem;
    height: 1.5rem;
    border: 1.5px solid currentColor;
    border-radius: 50%;
    font-size: var(--small);
  }
  .done .mark {
    border-color: transparent;
    color: var(--good);
  }
  .tools {
    display: flex;
    flex-wrap: wrap;
    gap: var(--gap-2);
  }
  .main {
    padding-block: var(--gap-1);
    white-space: normal;
  }
  .after,
  .again {
    padding-left: var(--gap-3);
    border-left: 3px solid var(--good);
  }
  .again {
    border-color: var(--line-strong);
  }
</style>
