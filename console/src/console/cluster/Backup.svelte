<!-- How old the newest second is that can be restored from the archive. -->
<script lang="ts">
  import { seconds } from "../ui/format.ts";
  import { backupAge, type Member } from "./overview.ts";

  let { members }: { members: Member[] } = $props();

  const age = $derived(backupAge(members));
</script>

<section class="card row" aria-label="Backup">
  <h2>Backup</h2>
  {#if age !== undefined}
    <p>The newest second that can be restored is <strong class="figures">{seconds(age)}</strong> old.</p>
  {:else if members.some(({ backup }) => backup)}
    <span class="badge warn">Nothing to restore</span>
    <p class="soft">No member knows of a second that can be restored. If that lasts, Health says why.</p>
  {:else}
    <span class="badge soft">Off</span>
    <p class="soft">Start the members with <code>--backup-url</code> to be able to go back to any second.</p>
  {/if}
</section>
