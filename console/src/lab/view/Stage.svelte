<!-- The picture of the cluster at the current moment. -->
<script lang="ts">
  import { useLab } from "../context.ts";
  import { ballots, ids } from "../quorum.ts";
  import Letter from "./Letter.svelte";
  import Member from "./Member.svelte";
  import { arrange, curve, head, SMALL_DIAL, smallerSide, straight, way, type Point } from "./places.ts";
  import Tally from "./Tally.svelte";
  import { termClass } from "./words.ts";

  const lab = useLab();
  const cluster = $derived(lab.state!);
  let width = $state(800);
  let height = $state(420);

  // Derived through a string, so that places are computed again only when the members change.
  const key = $derived(ids(cluster).join());
  const members = $derived(key.split(",").map(Number));
  const stage = $derived(arrange(members, width, height));
  const pairs = $derived(
    members.flatMap((a) => members.filter((b) => b > a).map((b) => [a, b] as [number, number])),
  );
  /** The newest decisions: at most two, since there may be two leaders of different terms. */
  const counts = $derived(
    ballots(cluster)
      .slice(0, width < 500 ? 1 : 2)
      .sort((a, b) => stage.members.get(a.node)!.x - stage.members.get(b.node)!.x),
  );
  const apart = $derived(stage.dial * 1.55);

  /** The last request of a member's client, until shortly after its response. */
  function lastOp(id: number) {
    const op = cluster.clients.findLast((op) => op.node === id);
    return op && (op.state === "waiting" || lab.now_us - (op.done_us ?? 0) < 500_000) ? op : undefined;
  }

  /** The color of a link between a leader and its follower. */
  function led(a: number, b: number) {
    const [one, other] = [cluster.nodes[a]!, cluster.nodes[b]!];
    const follows = (node: typeof one, leader: number, by: typeof one) =>
      by.role === "leader" &&
      by.state === "up" &&
      node.state === "up" &&
      node.leader === leader &&
      node.term === by.term;
    return follows(other, a, one) || follows(one, b, other) ? `led ${termClass(one.term)}` : "";
  }

  function isLink(a: number, b: number) {
    const chosen = lab.selected;
    return chosen !== null && "link" in chosen && chosen.link[0] === a && chosen.link[1] === b;
  }

  /** A shorter drag is a click. */
  const LINE_PX_MIN = 40;
  /** Where the pointer went down. */
  let start: Point | null = null;
  let line = $state.raw<[Point, Point] | null>(null);

  function pointOf(event: PointerEvent): Point {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    return { x: event.clientX - box.left, y: event.clientY - box.top };
  }
  function draw(event: PointerEvent) {
    if (!start || !lab.apart || event.buttons !== 1) return forget();
    const end = pointOf(event);
    if (Math.hypot(end.x - start.x, end.y - start.y) > LINE_PX_MIN) {
      // A capture from the start would take the clicks from the members.
      (event.currentTarget as Element).setPointerCapture(event.pointerId);
      line = [start, end];
      lab.apart = smallerSide(line, stage.members);
    } else if (line) {
      line = null;
      lab.apart = [];
    }
  }
  function drawn() {
    if (line) lab.split();
    forget();
  }
  function forget() {
    start = line = null;
  }
</script>

<div class={["stage", { splitting: lab.apart }]} bind:clientWidth={width} bind:clientHeight={height}>
  <!-- A partition can be drawn as a line here, or chosen with the buttons of the splitter. -->
  <svg
    {width}
    {height}
    role="group"
    aria-label="The cluster"
    onpointerdown={(event) => (start = pointOf(event))}
    onpointermove={draw}
    onpointerup={drawn}
    onpointercancel={forget}
  >
    {#each pairs as [a, b] (`${a}-${b}`)}
      {const [from, to] = $derived([stage.members.get(a), stage.members.get(b)])}
      {#if from && to}
        {const there = $derived(way(from, to, stage.size))}
        {const back = $derived(way(to, from, stage.size))}
        <!-- Keyboard users reach links through their members. -->
        <!-- svelte-ignore a11y_click_events_have_key_events -->
        <g
          class={["link", led(a, b), { selected: isLink(a, b) }]}
          role="button"
          tabindex="-1"
          aria-label="Link between node {a} and node {b}"
          data-link="{a}-{b}"
          onclick={() => lab.apart || (lab.selected = { link: [a, b] })}
        >
          <path class="reach" d="M{from.x} {from.y}L{to.x} {to.y}" />
          {#if lab.linkState(a, b) === lab.linkState(b, a)}
            <path class={lab.linkState(a, b)} d="M{from.x} {from.y}L{to.x} {to.y}" />
          {:else}
            {#each [{ line: there, how: lab.linkState(a, b) }, { line: back, how: lab.linkState(b, a) }] as { line, how }, place (place)}
              <path class={how} d={curve(line)} />
              <path class="{how} head" d={head(line)} />
            {/each}
          {/if}
        </g>
      {/if}
    {/each}
    {#each members as id (id)}
      {const at = $derived(stage.members.get(id))}
      {#if at}
        <Member
          {id}
          {at}
          node={cluster.nodes[id]!}
          size={stage.size}
          text={!stage.beside ? 0 : at.x < stage.centre.x - 1 ? -1 : 1}
          {width}
          now_us={lab.now_us}
          op={lastOp(id)}
          selected={lab.selected !== null && "member" in lab.selected && lab.selected.member === id}
          apart={lab.apart?.includes(id) ?? false}
          select={() => lab.choose(id)}
        />
      {/if}
    {/each}
    {#each cluster.flights as flight (flight.id)}
      {const [from, to] = $derived([stage.members.get(flight.from), stage.members.get(flight.to)])}
      {#if from && to}
        <Letter
          {flight}
          way={way(from, to, stage.size)}
          term={cluster.nodes[flight.from]?.term ?? 0}
          now_us={lab.now_us}
          still={lab.still}
        />
      {/if}
    {/each}
    <!-- Messages pass below the count, which must stay legible. -->
    {#each counts as ballot, place (ballot.node)}
      {const shift = $derived(counts.length > 1 ? (place === 0 ? -apart : apart) : 0)}
      <Tally
        {ballot}
        named={counts.length > 1}
        at={{ x: stage.centre.x + shift, y: stage.centre.y }}
        size={counts.length > 1 ? SMALL_DIAL : stage.dial}
        members={stage.members}
      />
    {/each}
    {#if line}
      <path class="border" d={straight(line, width + height)} />
    {/if}
  </svg>
</div>

<style>
  .stage {
    --line-link: color-mix(in srgb, var(--line-strong) 60%, var(--line));
    position: relative;
    min-height: 0;
    overflow: hidden;
  }
  svg {
    position: absolute;
    inset: 0;
    display: block;
    user-select: none;
  }
  .splitting svg {
    cursor: crosshair;
    touch-action: none;
  }
  .link {
    cursor: pointer;
    outline: none;
  }
  path {
    fill: none;
  }
  .link path {
    stroke: var(--line-link);
    stroke-width: 1.5;
  }
  .link .reach {
    stroke: transparent;
    stroke-width: 30;
    stroke-linecap: round;
  }
  .link:hover .reach {
    stroke: color-mix(in srgb, var(--line) 45%, transparent);
  }
  .link.selected .reach {
    stroke: var(--line);
  }
  .link.led .up {
    stroke: color-mix(in srgb, var(--term) 55%, var(--paper));
    stroke-width: 2.5;
  }
  .link .slow {
    stroke-dasharray: 1 7;
    stroke-width: 3;
    stroke-linecap: round;
  }
  .link .lossy {
    stroke-dasharray: 14 5 2 5;
  }
  .link .cut {
    stroke: var(--broken);
    stroke-dasharray: 5 9;
    stroke-width: 2;
  }
  .link .head {
    fill: var(--line-link);
    stroke: none;
  }
  .link .cut.head {
    fill: var(--broken);
  }
  .border {
    stroke: var(--broken);
    stroke-width: 3;
    stroke-linecap: round;
    stroke-dasharray: 2 8;
  }
</style>
