<!-- A button that copies a text. -->
<script lang="ts" module>
  import { attempt } from "../shell/dialogs.svelte.ts";

  export function copy(text: string): Promise<boolean> {
    return attempt(async () => {
      if (isSecureContext) return navigator.clipboard.writeText(text);
      // A page that came over plain HTTP from another machine has only the older interface.
      const fill = (event: ClipboardEvent) => {
        event.clipboardData?.setData("text/plain", text);
        event.preventDefault();
      };
      document.addEventListener("copy", fill);
      const copied = document.execCommand("copy");
      document.removeEventListener("copy", fill);
      if (!copied) throw new Error("The browser does not let this page copy. Select the text and copy it.");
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
