<!-- The difference between two values of a key, both decoded. If there is only one, that value. -->
<script lang="ts">
  import type { Bytes } from "../api/bytes.ts";
  import { resource } from "../shell/resource.svelte.ts";
  import Editor from "../ui/Editor.svelte";
  import Problem from "../ui/Problem.svelte";
  import { hex, present } from "./present.ts";
  import Value from "./Value.svelte";

  interface Props {
    key: Bytes;
    /** Reads the earlier and the later value; null where the key does not exist. */
    read: (signal: AbortSignal) => Promise<[Bytes | null, Bytes | null]>;
  }
  let { key, read }: Props = $props();

  const sides = resource(async (signal) => {
    const [before, after] = await read(signal);
    if (before === null || after === null || before === after) {
      return { value: after ?? before ?? "", note: before === after ? "Both values are equal." : "" };
    }
    const pair = await Promise.all([present(before, signal), present(after, signal)]);
    if (pair[0].text !== pair[1].text) return { pair, note: "" };
    return { pair: [hex(before), hex(after)] as const, note: "Both read the same; only their bytes differ." };
  });
</script>

<Problem error={sides.error} retry={sides.reload} />
{#if sides.value?.note}<p class="soft small">{sides.value.note}</p>{/if}
{#if sides.value?.pair}
  {const [before, after] = $derived(sides.value.pair)}
  <Editor label="Difference" readonly original={before.text} value={after.text} language={after.language} />
{:else if sides.value}
  <Value {key} value={sides.value.value} />
{/if}
