<!-- The alarms, and what the member finds wrong with the cluster, each with what mends it. -->
<script lang="ts">
  import { change } from "../api/client.ts";
  import { confirmed } from "../shell/dialogs.svelte.ts";
  import { etcdctl, session } from "../shell/session.svelte.ts";
  import Change from "../ui/Change.svelte";
  import CommandLine from "../ui/CommandLine.svelte";
  import { hexId } from "../ui/format.ts";
  import type { Alarm, Overview } from "./overview.ts";

  let { overview, changed }: { overview: Overview; changed: () => void } = $props();
  const { members, alarms = [], findings = [] } = $derived(overview);

  const TONES = { CRITICAL: "bad", WARNING: "warn", ADVICE: "soft" };
  const PROGRAM = "etcdctl ";

  const nameOf = ({ memberID = "0" }: Alarm) =>
    members.find(({ id }) => id === memberID)?.name ?? hexId(memberID);
  /** The name or URL of a member keeps its case. */
  const sentence = (text: string) =>
    text.startsWith("http") || members.some(({ name }) => text.startsWith(name))
      ? text
      : text.charAt(0).toUpperCase() + text.slice(1);

  async function disarm(alarm: Alarm) {
    const question = { title: `Disarm ${alarm.alarm} of ${nameOf(alarm)}?`, action: "Disarm" };
    const risk =
      alarm.alarm === "CORRUPT"
        ? {
            text: "Replace the member first. Otherwise it goes on to serve wrong data.",
            danger: true,
            type: nameOf(alarm),
          }
        : { text: "Writes are accepted again. Unless space was freed, the alarm returns with the next one." };
    await confirmed(
      { ...question, ...risk },
      () => change("maintenance/alarm", { ...alarm, action: "DEACTIVATE" }),
      "The alarm was disarmed.",
    );
    changed();
  }
</script>

<section class="card stack" aria-label="Health">
  <div class="row">
    <h2>Health</h2>
    {#if !alarms.length}<span class="badge good">No alarms</span>{/if}
    {#if !findings.length}<span class="soft">Nothing needs attention.</span>{/if}
  </div>
  {#each alarms as alarm (alarm.alarm + alarm.memberID)}
    <div class="row">
      <strong class="bad">Alarm {alarm.alarm} on {nameOf(alarm)}</strong>
      {#if session.isRoot}<Change onclick={() => disarm(alarm)}>Disarm…</Change>{/if}
    </div>
  {/each}
  {#each findings as { weight, what, remedy }, index (index)}
    <div class="stack finding">
      <p>
        <span class="badge {TONES[weight]}">{weight.toLowerCase()}</span> <strong>{sentence(what)}.</strong>
      </p>
      {#each remedy.split("\n") as line, number (number)}
        {#if line.startsWith(PROGRAM)}
          <CommandLine command={etcdctl(line.slice(PROGRAM.length))} />
        {:else}
          <p class="soft">{line}</p>
        {/if}
      {/each}
    </div>
  {/each}
</section>

<style>
  .finding {
    gap: var(--gap-1);
    overflow-wrap: anywhere;
  }
</style>
