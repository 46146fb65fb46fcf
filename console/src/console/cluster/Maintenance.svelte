<!-- Compaction of the history, and a snapshot to a file. -->
<script lang="ts">
  import { change } from "../api/client.ts";
  import { POLL_MS } from "../limits.ts";
  import { confirmed, mayChange } from "../shell/dialogs.svelte.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import { href } from "../shell/router.svelte.ts";
  import { etcdctl } from "../shell/session.svelte.ts";
  import Bar from "../ui/Bar.svelte";
  import { plural, size } from "../ui/format.ts";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import { backupAge, readOverview } from "./overview.ts";
  import SaveSnapshot from "./SaveSnapshot.svelte";

  const KEPT_REVISIONS = 1000;

  const overview = resource(readOverview, { everyMs: POLL_MS });
  const status = $derived(overview.value?.members.find(({ isSelf }) => isSelf)?.status);
  const newest = $derived(BigInt(overview.value?.header.revision ?? 1));
  const compacted = $derived(BigInt(overview.value?.compact_revision ?? 0));
  const oldest = $derived(compacted > 0n ? compacted : 1n);
  const isFull = $derived(overview.value?.alarms?.some(({ alarm }) => alarm === "NOSPACE") ?? false);
  let keep = $derived(isFull ? 1 : KEPT_REVISIONS);
  const isValid = $derived(Number.isSafeInteger(keep) && keep > 0);
  const target = $derived(isValid ? newest + 1n - BigInt(keep) : oldest);

  async function compact(event: SubmitEvent) {
    event.preventDefault();
    const revision = String(target);
    const hasArchive = backupAge(overview.value!.members) !== undefined;
    const question = {
      title: `Compact at revision ${revision}?`,
      text: `This drops ${plural(target - oldest, "revision")} of history on all members, for good. Keys that were deleted before ${hasArchive ? "can be brought back only from the archive" : "cannot be brought back"}, and watchers that are further behind must start anew.`,
      action: "Compact",
      danger: true,
      command: etcdctl(`compact ${revision}`),
    };
    if (await mayChange())
      await confirmed(
        question,
        () => change("kv/compaction", { revision }),
        `Compacted at revision ${revision}.`,
      );
    overview.reload();
  }
</script>

<Frame title="Maintenance">
  <Problem error={overview.error} />
  {#if isFull}
    <p class="card">
      <strong class="bad">No space is left, so puts are rejected.</strong> Delete the keys that are not
      needed, compact, and then disarm the alarm under <a href={href("members")}>Members</a>. If all keys are
      needed, raise <code>--quota-backend-bytes</code> or free the disk.
    </p>
  {/if}
  <div class="beside">
    <form class="card stack" aria-busy={overview.loading} onsubmit={compact}>
      <h2>Compaction</h2>
      <p class="soft">
        Drops old versions of keys and frees their space. Present values stay, and no defragmentation is
        needed.
      </p>
      {#if status}
        <p>The history reaches from revision <strong>{oldest}</strong> to <strong>{newest}</strong>.</p>
        {const quota = $derived(Number(status.dbSizeQuota))}
        <Bar
          share={Number(status.dbSizeInUse) / quota}
          text="{size(status.dbSizeInUse)} in use{quota > 0 ? ` of ${size(quota)}` : ''}"
        />
        <div class="row">
          <label class="row">
            Revisions to keep <input class="field" type="number" min="1" required bind:value={keep} />
          </label>
          <button class="button danger" disabled={target <= oldest}>Compact…</button>
        </div>
        {#if !isValid}
          <p class="warn small" role="status">Give a whole number of at least 1.</p>
        {:else if newest === oldest}
          <p class="soft small">There is no history to drop. Deleting keys makes some.</p>
        {:else if target <= oldest}
          <p class="soft small">
            The history has only {plural(newest - oldest + 1n, "revision")}. Keep fewer to drop some.
          </p>
        {/if}
      {/if}
    </form>
    <SaveSnapshot />
  </div>
</Frame>

<style>
  code {
    white-space: nowrap;
  }
  input {
    width: 8rem;
  }
</style>
