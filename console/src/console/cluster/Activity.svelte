<!-- What this member serves: its requests by prefix, user and client, and the slow ones. -->
<script lang="ts">
  import Choice from "../../design/Choice.svelte";
  import { fromWire, show } from "../api/bytes.ts";
  import { call } from "../api/client.ts";
  import { POLL_MS, TOP_ROWS_MAX } from "../limits.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { href, route } from "../shell/router.svelte.ts";
  import Bar from "../ui/Bar.svelte";
  import { count, duration, size } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import Table from "../ui/Table.svelte";
  import SlowCalls from "./SlowCalls.svelte";
  import Trend from "./Trend.svelte";

  interface Counted {
    name?: string;
    requests?: { reads?: string; writes?: string };
  }
  interface Top extends Counted {
    window_ms?: string;
    directories?: (Counted & { watches?: string; keys?: string; bytes?: string })[];
    users?: Counted[];
    clients?: Counted[];
  }

  const DEPTHS = [1, 2, 3, 4].map((value) => ({ value, text: String(value) }));
  const KINDS = ["reads", "writes"] as const;

  const depth = $derived(DEPTHS.find(({ text }) => text === route.get("depth"))?.value ?? 2);
  const top = resource((signal) => call<Top>("insight/top", { depth, limit: TOP_ROWS_MAX }, signal), {
    everyMs: POLL_MS,
  });
  // Measuring visits the whole index, so it is not repeated by itself.
  const sizes = resource((signal) =>
    call<Top>("insight/top", { depth, limit: TOP_ROWS_MAX, sizes: true }, signal),
  );
  const largest = $derived(
    (sizes.value?.directories ?? [])
      .filter(({ bytes }) => bytes)
      .sort((a, b) => Number(b.bytes) - Number(a.bytes)),
  );
  const windowMs = $derived(Number(top.value?.window_ms ?? 1));
  const rate = (requests = "0") => (Number(requests) * 1000) / windowMs;
</script>

{#snippet directory({ name }: Counted)}
  {const prefix = $derived(show(fromWire(name)))}
  <td class="mono"><a href={href("keys", { prefix })}>{prefix || "(no prefix)"}</a></td>
{/snippet}

{#snippet rates({ requests }: Counted)}
  {#each KINDS as kind (kind)}<td class="number">{count(rate(requests?.[kind]))}</td>{/each}
{/snippet}

{#snippet callers(column: string, label: string, rows: Counted[])}
  <Table {label} columns={[column, "Reads/s", "Writes/s"]}>
    {#each rows.filter(({ name }) => name) as caller (caller.name)}
      <tr><td class="caller">{caller.name}</td>{@render rates(caller)}</tr>
    {:else}
      <tr><td class="soft" colspan="3">No requests in this time.</td></tr>
    {/each}
  </Table>
{/snippet}

<Frame title="Activity">
  {#snippet tools()}
    <span class="soft">Parts of a prefix</span>
    <Choice
      label="Parts of a prefix"
      options={DEPTHS}
      value={depth}
      choose={(value) => route.set({ depth: String(value) })}
    />
  {/snippet}
  <Problem error={top.error ?? sizes.error} />
  {#if top.value}
    {const { requests, directories = [], users = [], clients = [] } = $derived(top.value)}
    <p class="soft">Requests to this member only, averaged over the last {duration(windowMs)}.</p>
    <div class="beside">
      <Trend
        title="Requests a second"
        readings={KINDS.map((name) => ({ name, value: rate(requests?.[name]) }))}
        format={count}
      />
      <section class="card stack">
        <h2>Busiest callers</h2>
        {#if users.some(({ name }) => name)}
          {@render callers("User", "Busiest users", users)}
          <p class="soft small">The same requests, by where they came from:</p>
        {/if}
        {@render callers("Address", "Busiest addresses", clients)}
      </section>
    </div>
    <div class="beside">
      <section class="card stack">
        <h2>Busiest prefixes</h2>
        <Table label="Busiest prefixes" columns={["Prefix", "Reads/s", "Writes/s", "Watches"]}>
          {#each directories as row (row.name ?? "")}
            <tr>{@render directory(row)}{@render rates(row)}<td class="number">{count(row.watches)}</td></tr>
          {:else}
            <tr><td class="soft" colspan="4">No key was read, written or watched in this time.</td></tr>
          {/each}
        </Table>
      </section>
      <section class="card stack" aria-busy={sizes.loading}>
        <div class="row apart">
          <h2>Largest prefixes</h2>
          <button class="button plain" onclick={sizes.reload}>Measure again</button>
        </div>
        <Table label="Largest prefixes" columns={["Prefix", "Keys", "Size with history"]}>
          {#each largest as row (row.name ?? "")}
            <tr>
              {@render directory(row)}
              <td class="number">{count(row.keys)}</td>
              <td><Bar share={Number(row.bytes) / Number(largest[0]?.bytes)} text={size(row.bytes)} /></td>
            </tr>
          {:else}
            <tr><td class="soft" colspan="3">{sizes.loading ? "Measuring…" : "There are no keys."}</td></tr>
          {/each}
        </Table>
      </section>
    </div>
    <SlowCalls />
  {/if}
</Frame>

<style>
  /* The columns of both tables line up. */
  .caller {
    width: 50%;
  }
  .plain {
    margin-block: calc(-1 * var(--gap-2));
  }
</style>
