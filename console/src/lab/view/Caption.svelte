<!-- Describes the last event in a sentence, with the rule behind it. -->
<script lang="ts">
  import { useLab } from "../context.ts";
  import { leaderOf } from "../quorum.ts";

  const lab = useLab();

  const leader = $derived(lab.state ? leaderOf(lab.state) : 0);
  const event = $derived.by(() => {
    const run = lab.run;
    const place = run?.notable.findLast((place) => place < lab.count);
    return place === undefined ? null : run!.events[place]!;
  });

  /** Events that screen readers announce while playing: changes of the cluster, not messages. */
  const LOUD = new Set([
    "elected",
    "step-down",
    "commit",
    "crash",
    "stop",
    "start",
    "link",
    "refused",
    "overwrite",
    "ignored",
  ]);
  let spoken = $state("");
  let last = 0;
  $effect(() => {
    if (!event || (lab.playing && !LOUD.has(event.kind))) return;
    if (lab.playing && performance.now() - last < 1500) return;
    last = performance.now();
    spoken = event.why ? `${event.text}: ${event.why}.` : `${event.text}.`;
  });
</script>

<div class="caption" data-caption>
  {#if event}
    <p class="text">{event.text}</p>
    {#if event.why}<p class="soft">{event.why}</p>{/if}
  {:else}
    <p class="text">{leader ? `Node ${leader} leads` : "Nobody leads yet"}</p>
    <p class="soft">Write a key, stop a member, cut a link, and see what happens.</p>
  {/if}
  <p class="unseen" aria-live="polite">{spoken}</p>
</div>

<style>
  .caption {
    /* Enough for most texts, so that what follows seldom moves. */
    min-height: 4.5rem;
    overflow-wrap: anywhere;
    text-align: center;
    text-wrap: balance;
  }
  .text {
    font-size: var(--large);
    font-weight: 600;
  }
  @media (max-width: 35rem) {
    .caption {
      min-height: 6.75rem;
    }
    .text {
      font-size: var(--body);
    }
    .soft {
      font-size: var(--small);
    }
  }
</style>
