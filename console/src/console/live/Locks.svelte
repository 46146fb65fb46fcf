<!-- Locks and elections: who holds each, and who waits in which order. -->
<script lang="ts">
  import { fromWire, show } from "../api/bytes.ts";
  import { waitingCommand } from "../keys/commands.ts";
  import Scope from "../keys/Scope.svelte";
  import { currentPrefix, readable } from "../keys/scope.ts";
  import { POLL_MS } from "../limits.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { href } from "../shell/router.svelte.ts";
  import Empty from "../ui/Empty.svelte";
  import { count, hexId, plural } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import Table from "../ui/Table.svelte";
  import Countdown from "./Countdown.svelte";
  import { LockFinder } from "./locks.ts";
  import { preview } from "./preview.ts";

  const prefix = $derived(currentPrefix());
  const finder = $derived(new LockFinder(readable(prefix)));
  const found = resource((signal) => finder.read(signal), { everyMs: POLL_MS });
</script>

<Frame title="Locks and elections">
  {#snippet tools()}<Scope />{/snippet}
  <Problem error={found.error} />
  {#if found.loading}
    <p class="soft" aria-busy="true">Searching the keys…</p>
  {:else if found.value}
    {#if !found.value.isComplete}<p class="warn">There may be more. Give a longer prefix to see them.</p>{/if}
    <div class="beside">
      {#each found.value.queues as { name, hasValues, entries, length, lease } (name)}
        <section class="card stack">
          <div class="row">
            <h2>{show(name) || "/"}</h2>
            <span class="badge soft">{hasValues ? "keys by lease" : "lock"}</span>
            <span class="soft">{hasValues ? plural(length, "key") : `${count(length - 1)} waiting`}</span>
          </div>
          {#if hasValues}
            <p class="soft small">
              Registered services and elections both look like this. In an election, the oldest key leads.
            </p>
          {/if}
          <Table
            label="Queue of {show(name)}"
            columns={["Place", ...(hasValues ? ["Value"] : []), "Lease", "Since revision"]}
          >
            {#each entries as entry, place (entry.key)}
              <tr>
                <td class="number">
                  {#if hasValues}
                    {place ? `no. ${place + 1}` : "oldest"}
                  {:else if place}
                    waits, no. {place}
                  {:else}
                    <span class="badge good">holds</span>
                  {/if}
                </td>
                {#if hasValues}<td>{preview(fromWire(entry.value))}</td>{/if}
                <td class="number">
                  {#if entry.lease}<a class="mono" href={href("leases", { id: hexId(entry.lease) })}>
                      {hexId(entry.lease)}
                    </a>{:else}none{/if}
                </td>
                <td class="number">{entry.create_revision}</td>
              </tr>
            {/each}
          </Table>
          {#if length > entries.length}<p class="soft">and {count(length - entries.length)} more</p>{/if}
          {#if lease.grantedMs}<p class="row soft small">
              Unless it is renewed, the first lease ends in <Countdown {lease} />
            </p>{/if}
        </section>
      {:else}
        <div class="card">
          <Empty
            title="Nobody holds a lock or leads an election"
            command={waitingCommand("lock", `${prefix}demo`)}
          >
            Take a lock in two terminals, and see one wait for the other.
          </Empty>
        </div>
      {/each}
    </div>
  {/if}
</Frame>

<style>
  .beside {
    grid-template-columns: repeat(auto-fit, minmax(min(30rem, 100%), 1fr));
  }
  h2 {
    overflow-wrap: anywhere;
  }
</style>
