<!-- One lease: its countdown, all its keys, and the button that revokes it. -->
<script lang="ts">
  import { show } from "../api/bytes.ts";
  import { commandFor } from "../keys/commands.ts";
  import KeyEnd from "../keys/KeyEnd.svelte";
  import { POLL_MS } from "../limits.ts";
  import { confirmed } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { go } from "../shell/router.svelte.ts";
  import { session } from "../shell/session.svelte.ts";
  import Change from "../ui/Change.svelte";
  import { duration, plural } from "../ui/format.ts";
  import Problem from "../ui/Problem.svelte";
  import VirtualList from "../ui/VirtualList.svelte";
  import Countdown from "./Countdown.svelte";
  import { parseId, readLease, revokeLease } from "./leases.ts";

  let { hex }: { hex: string } = $props();
  const lease = resource(async (signal) => readLease(parseId(hex), signal), { everyMs: POLL_MS });
  const keys = $derived(lease.value?.keys);

  async function revoke() {
    const [id, seen] = [parseId(hex), keys ?? []];
    const question = {
      title: `Revoke lease ${hex}?`,
      text: `This deletes its ${plural(seen.length, "key")} at once. Its client loses the locks and elections that it holds with it.`,
      action: "Revoke",
      danger: true,
      command: commandFor("lease revoke", hex),
    };
    await confirmed(question, () => revokeLease(id, seen), "The lease was revoked.");
    lease.reload();
  }
</script>

<section class="card pane" aria-label="The chosen lease">
  <div class="row apart">
    <h2>Lease {hex}</h2>
    <Problem error={lease.error} />
    {#if lease.value?.grantedMs}
      <Countdown lease={lease.value} />
      <span class="soft">
        Granted for {duration(lease.value.grantedMs)} · {keys
          ? plural(keys.length, "key")
          : "has keys that you may not read"}
      </span>
      {#if keys?.every((key) => session.may("write", key))}<Change danger onclick={revoke}>
          Revoke…
        </Change>{/if}
    {:else if lease.value}
      <p>It has expired, was revoked, or never existed.</p>
    {/if}
  </div>
  {#if keys?.length}
    <VirtualList
      label="Keys of the lease"
      count={keys.length}
      onopen={(index) => go("keys", { key: show(keys[index]!) })}
    >
      {#snippet row(index)}<KeyEnd key={keys[index]!} />{/snippet}
    </VirtualList>
  {/if}
</section>

<style>
  .row {
    padding: var(--gap-3);
    border-bottom: 1px solid var(--line);
  }
</style>
