<!-- The button for anything that changes the cluster. While the console is read-only, it asks first. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { mayChange } from "../shell/dialogs.svelte.ts";

  interface Props {
    onclick: () => unknown;
    danger?: boolean;
    main?: boolean;
    plain?: boolean;
    disabled?: boolean;
    /** The name for screen readers, if the text does not say what is changed. */
    label?: string;
    children: Snippet;
  }
  let { onclick, danger, main, plain, disabled, label, children }: Props = $props();
</script>

<button
  type="button"
  class={["button", { danger, main, plain }]}
  {disabled}
  aria-label={label}
  title={label}
  onclick={async () => (await mayChange()) && onclick()}
>
  {@render children()}
</button>
