<!-- A member: a leader is a full disc, a follower a ring, a candidate a broken ring. The color is
     that of its term. The arc around it is the rest of its election timeout. -->
<script lang="ts">
  import type { ClientOp, NodeState } from "../trace.ts";
  import { textWidth, type Point } from "./places.ts";
  import { roleText, termClass } from "./words.ts";

  interface Props {
    id: number;
    node: NodeState;
    at: Point;
    size: number;
    /** The side of its text: left, below or right. */
    text: -1 | 0 | 1;
    /** The width of the stage. */
    width: number;
    now_us: number;
    op: ClientOp | undefined;
    selected: boolean;
    /** Whether it was chosen for one side of a partition that is being drawn. */
    apart: boolean;
    select: () => void;
  }
  let { id, node, at, size, text, width, now_us, op, selected, apart, select }: Props = $props();

  const patience = $derived.by(() => {
    if (!node.timer) return 0;
    const { from_us, due_us } = node.timer;
    return Math.max(0, Math.min(1, (due_us - now_us) / (due_us - from_us)));
  });
  const term = $derived.by(() => {
    // Below a member there is no space for its vote.
    const vote = text !== 0 && node.state === "up" && node.vote && node.vote !== id;
    return vote ? `term ${node.term}, voted for ${node.vote}` : `term ${node.term}`;
  });
  const answer = $derived.by(() => {
    if (!op) return "";
    if (op.state === "waiting") return `${op.what} …`;
    if (op.state !== "done") return `${op.what}: no answer`;
    return op.what.startsWith("read") ? `${op.what}: ${op.answer ?? "nothing"}` : `${op.what} ✓`;
  });
  /** Moves the answer away from the edges of the stage. */
  const shift = $derived.by(() => {
    const half = textWidth(answer) / 2 + 4;
    return Math.max(half - at.x, Math.min(0, width - half - at.x));
  });
  const name = $derived(
    ["Node", id, roleText(node), term, node.disk === "ok" ? "" : node.disk, answer].filter(Boolean).join(" "),
  );

  function pressed(event: KeyboardEvent) {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    event.stopPropagation();
    select();
  }
</script>

<g
  class={["member", termClass(node.term), node.state, node.role, { selected, apart }]}
  transform="translate({at.x} {at.y})"
  data-member={id}
>
  <g aria-hidden="true">
    <circle class="track" r={size + 7} />
    {#if patience > 0}
      <circle
        class={["patience", { short: patience < 0.3 }]}
        r={size + 7}
        pathLength="100"
        stroke-dasharray="{patience * 100} 100"
        transform="rotate(-90)"
      />
    {/if}
    <circle class="disc" r={size} />
    {#if node.role === "leader" && node.state !== "down"}
      <path class="crown" transform="translate(0 {-size - 13})" d="M-11 0L-13-12-6-6 0-14 6-6 13-12 11 0z" />
    {/if}
    <text class="number" dy="0.35em">{id}</text>
    <g
      class={["about", { left: text < 0, right: text > 0 }]}
      transform="translate({text * (size + 18)} {text ? -2 : size + 25})"
    >
      <text class="role">{roleText(node)}</text>
      <text class="more" y="16">{term}</text>
    </g>
    {#if node.disk !== "ok"}
      <g class="disk" transform="translate({size * 0.8} {size * 0.72})">
        <rect x="-19" y="-9" width="38" height="18" rx="4" />
        <text dy="0.33em">{node.disk}</text>
      </g>
    {/if}
    {#if op}
      <text
        class={["op", op.state, { stale: op.stale }]}
        x={shift}
        y={-size - (node.role === "leader" ? 33 : 17)}
      >
        {answer}
      </text>
    {/if}
  </g>
  <circle
    class="reach"
    r={size + 14}
    role="button"
    tabindex="0"
    aria-label={name}
    aria-pressed={selected}
    onclick={select}
    onkeydown={pressed}
  />
</g>

<style>
  .apart {
    --term: var(--line-strong);
  }
  .reach {
    cursor: pointer;
    outline: none;
    fill: transparent;
    stroke: transparent;
    stroke-width: 2.5;
  }
  .reach:hover {
    stroke: var(--line-strong);
  }
  .selected .reach,
  .reach:focus-visible {
    stroke: var(--ink);
  }
  .reach:focus-visible {
    stroke-width: 4;
  }
  .track {
    fill: var(--paper);
    stroke: var(--line);
    stroke-width: 4;
  }
  .patience {
    fill: none;
    stroke: var(--line-strong);
    stroke-width: 4;
  }
  .patience.short {
    stroke: var(--ink);
  }
  .disc {
    fill: color-mix(in srgb, var(--term) 12%, var(--surface));
    stroke: var(--term);
    stroke-width: 3;
  }
  .leader .disc {
    fill: var(--term);
  }
  .candidate .disc,
  .pre-candidate .disc {
    stroke-dasharray: 9 5;
    stroke-width: 4;
  }
  .learner .disc {
    stroke-dasharray: 2 5;
    stroke-linecap: round;
  }
  .crown {
    fill: var(--term);
  }
  .down .disc,
  .removed .disc {
    fill: var(--sunken);
    stroke: var(--line-strong);
    stroke-dasharray: 3 4;
  }
  .paused .disc {
    opacity: 0.45;
  }
  text {
    fill: var(--ink);
    text-anchor: middle;
    font-size: 13px;
    pointer-events: none;
  }
  .number {
    font-size: 24px;
    font-weight: 700;
  }
  .leader .number {
    fill: var(--on-term);
  }
  .down .number,
  .removed .number {
    fill: var(--ink-soft);
  }
  .left text {
    text-anchor: end;
  }
  .right text {
    text-anchor: start;
  }
  .role,
  .more,
  .op {
    paint-order: stroke;
    stroke: var(--paper);
    stroke-width: 5px;
    stroke-linejoin: round;
  }
  .role {
    font-size: 14px;
    font-weight: 700;
  }
  .more {
    fill: var(--ink-soft);
  }
  .op {
    font-weight: 600;
  }
  .op.refused,
  .op.unknown,
  .op.stale {
    fill: var(--broken);
  }
  .disk rect {
    fill: var(--broken);
  }
  .disk text {
    fill: var(--paper);
    font-size: 12px;
    font-weight: 700;
  }
</style>
