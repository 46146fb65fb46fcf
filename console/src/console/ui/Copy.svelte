<!-- A button that copies a text. -->
<script lang="ts" module>
  import { copyText } from "../../design/clipboard.ts";
  import { attempt } from "../shell/dialogs.svelte.ts";

  export function copy(text: string): Promise<boolean> {
    return attempt(async () => {
      if (!(await copyText(text)))
        throw new Error("The browser does not let this page copy. Select the text and copy it.");
    }, "Copied");
  }
</script>

<script lang="ts">
  import Icon from "../../design/Icon.svelte";

  let { text, label }: { text: string; label: string } = $props();
</script>

<button type="button" class="button plain icon" aria-label={label} title={label} onclick={() => copy(text)}>
  <Icon name="copy" />
</button>
