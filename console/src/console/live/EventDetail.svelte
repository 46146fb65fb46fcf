<!-- One event: the difference between the value before it and after it. -->
<script lang="ts">
  import { show } from "../api/bytes.ts";
  import { href } from "../shell/router.svelte.ts";
  import { abridge } from "../ui/format.ts";
  import Difference from "../values/Difference.svelte";
  import type { Seen } from "./feed.svelte.ts";

  let { event }: { event: Seen } = $props();
  const before = $derived(event.kind === "created" ? null : event.before);
  const after = $derived(event.kind === "deleted" ? null : event.value);
</script>

<section aria-label="The chosen event">
  <p>
    <a class="mono" href={href("keys", { key: show(event.key) })}>{abridge(show(event.key))}</a>
    was {event.kind} at revision {event.revision}.
  </p>
  <Difference key={event.key} read={async () => [before, after]} />
</section>

<style>
  section {
    display: flex;
    flex-direction: column;
    gap: var(--gap-2);
    height: 38%;
  }
</style>
