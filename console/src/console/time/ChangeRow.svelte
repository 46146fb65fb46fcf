<!-- A key in a list, with what has happened or will happen to it. -->
<script lang="ts" module>
  export type Kind = "created" | "changed" | "deleted" | "transient" | "equal";
</script>

<script lang="ts">
  import type { Bytes } from "../api/bytes.ts";
  import KeyEnd from "../keys/KeyEnd.svelte";

  const COLOURS = { created: "good", changed: "warn", deleted: "bad", transient: "bad", equal: "soft" };

  interface Props {
    key: Bytes;
    kind: Kind;
    word?: string;
    note?: string;
  }
  let { key, kind, word = kind === "transient" ? "deleted" : kind, note = "" }: Props = $props();
</script>

<span class="badge {COLOURS[kind]}">{word}</span>
<KeyEnd {key} />
<span class="soft small figures">{note}</span>

<style>
  .badge {
    flex: none;
    min-width: 4.75rem;
    text-align: center;
  }
</style>
