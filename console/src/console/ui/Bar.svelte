<!-- A figure, with a bar for its share of the whole. -->
<script lang="ts">
  let { share, text }: { share: number; text: string } = $props();
</script>

<span class="bar figures">
  <span class="whole"><span style:width="{Math.min(1, Math.max(0, share || 0)) * 100}%"></span></span>
  {text}
</span>

<style>
  .bar {
    display: inline-flex;
    align-items: center;
    gap: var(--gap-2);
    min-width: 11rem;
    white-space: nowrap;
  }
  .whole {
    display: flex;
    flex: 0 0 4rem;
    height: 0.4rem;
    overflow: hidden;
    border-radius: 1rem;
    background: var(--line);
  }
  .whole span {
    background: var(--accent);
  }
</style>
