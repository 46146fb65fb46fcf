<!-- All leases with their countdowns. Only those in view are asked for their time and keys. -->
<script lang="ts">
  import KeyEnd from "../keys/KeyEnd.svelte";
  import { LEASED_KEYS_POLL_MS, POLL_MS } from "../limits.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { route } from "../shell/router.svelte.ts";
  import { etcdctl, session } from "../shell/session.svelte.ts";
  import Empty from "../ui/Empty.svelte";
  import { count, hexId, plural } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import VirtualList from "../ui/VirtualList.svelte";
  import Countdown from "./Countdown.svelte";
  import LeaseDetail from "./LeaseDetail.svelte";
  import { listLeases, readLease } from "./leases.ts";

  const list = resource(listLeases, { everyMs: session.isRoot ? POLL_MS : LEASED_KEYS_POLL_MS });
  const ids = $derived(list.value?.ids ?? []);
  const chosen = $derived(route.get("id"));
  const selected = $derived(chosen ? ids.findIndex((id) => hexId(id) === chosen) : -1);
  let range = $state.raw([0, 0]);
  let field = $state<HTMLInputElement>();
  // As one string, so that a new list with the same leases in view does not abort their reading.
  const inView = $derived(ids.slice(range[0], range[1]).join());
  const leases = resource(
    (signal) => Promise.all(inView ? inView.split(",").map((id) => readLease(id, signal)) : []),
    { everyMs: POLL_MS },
  );

  useCommands(() => [{ title: "Open a lease by its id", key: "/", run: () => field?.select() }]);
</script>

<Frame title="Leases" fill>
  {#snippet tools()}
    {#if list.value}<span class="soft">{plural(ids.length, "lease")}</span>{/if}
    <input
      class="field mono"
      aria-label="Lease id"
      placeholder="Open by id"
      value={chosen}
      bind:this={field}
      onchange={() => route.set({ id: field?.value.trim() })}
    />
  {/snippet}
  <Problem error={list.error ?? leases.error} />
  {#if list.value?.isComplete === false}
    <p class="soft">You may not list all leases. These are those of the first keys that you may read.</p>
  {/if}
  <div class="card pane">
    {#if ids.length}
      <VirtualList
        label="Leases"
        count={ids.length}
        bind:selected={() => selected, (index) => route.set({ id: hexId(ids[index]!) }, { replace: true })}
        onrange={(first, last) => (range = [first, last + 1])}
      >
        {#snippet row(index)}
          {const lease = $derived(leases.value?.find(({ id }) => id === ids[index]))}
          <span class="mono id">{hexId(ids[index]!)}</span>
          {#if lease}<Countdown {lease} />{/if}
          {#if lease?.keys?.[0]}
            <KeyEnd key={lease.keys[0]} />
            {#if lease.keys.length > 1}<span class="soft small cut">
                and {count(lease.keys.length - 1)} more
              </span>{/if}
          {:else if lease?.keys}
            <span class="soft small cut">no keys</span>
          {/if}
        {/snippet}
      </VirtualList>
    {:else if list.value}
      <Empty title="No leases" command={etcdctl("lease grant 60")}>
        A lease deletes its keys when it is not renewed in time. Grant one for a minute:
      </Empty>
    {/if}
  </div>
  {#if chosen}{#key chosen}<LeaseDetail hex={chosen} />{/key}{/if}
</Frame>

<style>
  .id {
    flex: 0 0 18ch;
  }
  @media (width < 36rem) {
    .id ~ :global(.cut) {
      display: none;
    }
  }
</style>
