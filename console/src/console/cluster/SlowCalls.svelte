<!-- The latest slow calls of this member, and for writes where the time went. -->
<script lang="ts">
  import { call } from "../api/client.ts";
  import { POLL_MS } from "../limits.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { clock, micros, plural, size } from "../ui/format.ts";
  import Problem from "../ui/Problem.svelte";
  import Table from "../ui/Table.svelte";

  interface SlowCall {
    start_unix_ms: string;
    took_us: string;
    method: string;
    remote?: string;
    request?: string;
    failed?: boolean;
    response_keys?: string;
    response_bytes?: string;
    propose_us?: string;
    commit_us?: string;
    apply_us?: string;
  }

  const slow = resource(
    (signal) => call<{ threshold_us?: string; calls?: SlowCall[] }>("insight/slow", {}, signal),
    { everyMs: POLL_MS },
  );

  function details(row: SlowCall): string {
    if (row.commit_us)
      return `propose ${micros(row.propose_us)}, commit ${micros(row.commit_us)}, apply ${micros(row.apply_us)}`;
    return Number(row.response_keys) > 0
      ? `${plural(row.response_keys, "key")}, ${size(row.response_bytes)}`
      : "";
  }
</script>

<section class="card stack">
  <h2>Slow requests</h2>
  <Problem error={slow.error} />
  {#if slow.value}
    <p class="soft">
      {slow.value.calls ? "The latest that took" : "None has taken"} longer than {micros(
        slow.value.threshold_us,
      )}, which
      <code>--warning-unary-request-duration</code> sets.
    </p>
  {/if}
  {#if slow.value?.calls}
    <Table label="Slow requests" columns={["Time", "Took", "Method", "Request", "Client", "Details"]}>
      {#each slow.value.calls as row, index (index)}
        <tr>
          <td class="number">{clock(Number(row.start_unix_ms))}</td>
          <td class="number">{micros(row.took_us)}</td>
          <td>
            {row.method.split("/").at(-1)}
            {#if row.failed}<span class="badge bad">failed</span>{/if}
          </td>
          <td class="mono"><div title={row.request}>{row.request}</div></td>
          <td class="number">{row.remote}</td>
          <td class="soft small">{details(row)}</td>
        </tr>
      {/each}
    </Table>
  {/if}
</section>

<style>
  div {
    max-height: 2lh;
    overflow: hidden;
  }
</style>
