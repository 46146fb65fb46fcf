<!-- Saves a snapshot of this member as a file. Only a complete one is saved. -->
<script lang="ts">
  import { onDestroy } from "svelte";
  import Icon from "../../design/Icon.svelte";
  import { fromWire, toArray } from "../api/bytes.ts";
  import { stream } from "../api/client.ts";
  import { SNAPSHOT_PARTS_MAX } from "../limits.ts";
  import { useCommands } from "../shell/commands.svelte.ts";
  import { attempt } from "../shell/dialogs.svelte.ts";
  import { href } from "../shell/router.svelte.ts";
  import { etcdctl } from "../shell/session.svelte.ts";
  import Bar from "../ui/Bar.svelte";
  import CommandLine from "../ui/CommandLine.svelte";
  import { download } from "../ui/download.ts";
  import { size } from "../ui/format.ts";

  let running = $state.raw<AbortController>();
  let received = $state(0);
  let total = $state(0);
  const label = $derived(running ? "Stop" : "Save a snapshot");

  useCommands(() => [{ title: label, run: toggle }]);
  onDestroy(() => running?.abort());

  async function toggle() {
    if (running) return running.abort();
    const { signal } = (running = new AbortController());
    await attempt(() => save(signal), "The snapshot is in your downloads.");
    running = undefined;
  }

  async function save(signal: AbortSignal) {
    let parts: BlobPart[] = [];
    received = total = 0;
    for await (const { blob, remaining_bytes = 0 } of stream<{ blob?: string; remaining_bytes?: string }>(
      "maintenance/snapshot",
      {},
      signal,
    )) {
      const part = toArray(fromWire(blob));
      if (parts.push(part) > SNAPSHOT_PARTS_MAX) parts = [new Blob(parts)];
      received += part.length;
      total = received + Number(remaining_bytes);
    }
    if (!received || received < total)
      throw new Error("The snapshot ended early, and was not saved. Try again.");
    download(`snapshot-${new Date().toISOString().replace(/[-:]|\.\d+/g, "")}.db`, parts);
  }
</script>

<section class="card stack">
  <h2>Snapshot</h2>
  <p class="soft">
    All keys, leases and users in one file, in etcd's format. <a href={href("snapshots")}>Snapshots</a> opens it
    and compares it with the live data.
  </p>
  <div class="row">
    <button class="button main" onclick={toggle}>
      <Icon name={running ? "close" : "download"} />{label}
    </button>
    {#if running}<Bar share={received / total} text="{size(received)} of {size(total)}" />{/if}
  </div>
  <p class="soft">The browser holds the file until it is complete. For several gigabytes, use:</p>
  <CommandLine command={etcdctl("snapshot save snapshot.db")} />
</section>
