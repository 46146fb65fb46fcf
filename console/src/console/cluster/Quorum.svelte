<!-- The voters in a row, those that answer first. Whoever stands beyond the quorum's frame may fail. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { tally, verdict } from "./guards.ts";
  import type { Alarm, Member } from "./overview.ts";

  let { members, alarms }: { members: Member[]; alarms: Alarm[] } = $props();

  const { tone, title, text } = $derived(verdict(members, alarms));
  const rank = ({ isLeader, isUp }: Member) => Number(isLeader) + Number(isUp);
  const groups = $derived.by(() => {
    const voters = members.filter(({ isVoter }) => isVoter).sort((a, b) => rank(b) - rank(a));
    const { quorum } = tally(members);
    return [
      { label: `Quorum: any ${quorum}`, seats: voters.slice(0, quorum) },
      { label: "To spare", seats: voters.slice(quorum).filter(({ isUp }) => isUp) },
      { label: "Down", seats: voters.slice(quorum).filter(({ isUp }) => !isUp) },
      { label: "No vote", seats: members.filter(({ isVoter }) => !isVoter) },
    ].filter(({ seats }) => seats.length);
  });
</script>

<section class="card row apart">
  <div role="status">
    <h2 class={tone}>{title}</h2>
    <p class="soft">{text}</p>
  </div>
  <div
    class="row"
    role="img"
    aria-label={groups
      .map(({ label, seats }) => `${label}: ${seats.map(({ name }) => name).join(", ")}`)
      .join(". ")}
  >
    {#each groups as { label, seats }, index (label)}
      <div class="group {index ? 'soft' : tone}">
        <div class="row">
          {#each seats as { id, name, isUp, isLeader } (id)}
            <div class="seat">
              <span class={["disc", isUp ? "good" : "bad", { leader: isLeader }]}>
                <Icon name={isLeader ? "crown" : isUp ? "check" : "close"} />
              </span>
              <span class="cut" title={name}>{name}</span>
            </div>
          {/each}
        </div>
        <span class="small">{label}</span>
      </div>
    {/each}
  </div>
</section>

<style>
  h2 {
    font-size: 1.75rem;
  }
  .group {
    padding: var(--gap-3) var(--gap-3) var(--gap-1);
    border: 2px dashed var(--line);
    border-radius: 1rem;
    font-weight: 600;
    text-align: center;
  }
  .group:first-child {
    border: 2px solid;
  }
  .group .row {
    justify-content: center;
  }
  .seat {
    display: grid;
    min-width: 4.5rem;
    max-width: 9rem;
    color: var(--ink);
  }
  .disc {
    display: grid;
    place-items: center;
    width: 3.25rem;
    height: 3.25rem;
    margin: auto;
    border: 0.25rem solid;
    border-radius: 50%;
  }
  .disc :global(svg) {
    scale: 1.4;
  }
  .disc.bad {
    border-style: dotted;
  }
  .leader {
    border: 0;
    background: var(--good);
    color: var(--surface);
  }
</style>
