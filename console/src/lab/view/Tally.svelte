<!-- The count of a decision: a ring with a piece for each voter, on the voter's side. -->
<script lang="ts">
  import type { Ballot } from "../quorum.ts";
  import { arc, type Point } from "./places.ts";
  import { ballotText, termClass } from "./words.ts";

  interface Props {
    ballot: Ballot;
    at: Point;
    size: number;
    members: Map<number, Point>;
    /** Whether to name the member, if there are two decisions. */
    named: boolean;
  }
  let { ballot, at, size, members, named }: Props = $props();

  const pieces = $derived.by(() => {
    const angle = (id: number) => {
      const point = members.get(id);
      return point ? Math.atan2(point.y - at.y, point.x - at.x) : 0;
    };
    // The pieces have equal widths and the order of the voters around the ring. The ring is turned
    // so that they are as close to their voters as possible.
    const voters = ballot.voters.filter((id) => members.has(id)).sort((a, b) => angle(a) - angle(b));
    const width = (2 * Math.PI) / Math.max(voters.length, 1);
    const gap = voters.length > 1 ? 0.12 : 0.001;
    const turn =
      voters.reduce((sum, id, place) => sum + angle(id) - place * width, 0) / Math.max(voters.length, 1);
    return voters.map((id, place) => {
      const middle = turn + place * width;
      const kind = ballot.yes.includes(id) ? "yes" : ballot.no.includes(id) ? "no" : "open";
      return { id, kind, path: arc(at, size, middle - width / 2 + gap, middle + width / 2 - gap) };
    });
  });
  const words = $derived(ballotText(ballot, named));
</script>

<g class={[termClass(ballot.term), { enough: ballot.enough }]}>
  <circle class="ground" cx={at.x} cy={at.y} r={size + 7} />
  {#if ballot.enough}<circle class="wave" cx={at.x} cy={at.y} r={size} />{/if}
  {#each pieces as piece (piece.id)}
    <path class={piece.kind} d={piece.path} />
  {/each}
  <text class="count" x={at.x} y={at.y - size * 0.02}>{ballot.yes.length} of {ballot.voters.length}</text>
  <text class="outcome" x={at.x} y={at.y + size * 0.36}>{words.outcome}</text>
  <text class="about" x={at.x} y={at.y + size + 24}>{words.about}</text>
</g>

<style>
  g {
    pointer-events: none;
  }
  .ground {
    fill: var(--paper);
  }
  .wave {
    fill: none;
    stroke: var(--term);
    stroke-width: 3;
    opacity: 0;
    transform-box: fill-box;
    transform-origin: center;
  }
  @media (prefers-reduced-motion: no-preference) {
    .wave {
      animation: wave 0.7s ease-out;
    }
  }
  @keyframes wave {
    from {
      opacity: 0.8;
    }
    to {
      opacity: 0;
      transform: scale(1.6);
    }
  }
  path {
    fill: none;
    stroke-width: 9;
    transition: stroke 0.2s;
  }
  .open {
    stroke: var(--line);
  }
  .yes {
    stroke: var(--term);
  }
  .no {
    stroke: var(--line-strong);
    stroke-dasharray: 2 3;
  }
  text {
    fill: var(--ink);
    text-anchor: middle;
    font-size: 13px;
  }
  .count {
    font-size: 19px;
    font-weight: 700;
  }
  .outcome {
    fill: var(--ink-soft);
  }
  .enough .outcome {
    fill: var(--term);
    font-weight: 700;
  }
  .about {
    font-weight: 600;
    paint-order: stroke;
    stroke: var(--paper);
    stroke-width: 5px;
  }
</style>
