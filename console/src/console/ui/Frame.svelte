<!-- A page: its title, its tools and its content. With `fill` it has the height of the window. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  interface Props {
    title: string;
    fill?: boolean;
    tools?: Snippet;
    children: Snippet;
  }
  let { title, fill = false, tools, children }: Props = $props();
</script>

<svelte:head><title>{title} · Tenet</title></svelte:head>

<div class={["frame", { fill }]}>
  <div class="row">
    <h1>{title}</h1>
    {@render tools?.()}
  </div>
  {@render children()}
</div>

<style>
  .frame {
    display: flex;
    flex-direction: column;
    gap: var(--gap-4);
    padding: var(--gap-4) min(var(--gap-6), 3vw);
  }
  .fill {
    height: 100%;
    min-height: 32rem;
  }
  h1 {
    margin-right: auto;
    padding-right: var(--gap-4);
    font-size: var(--title);
    line-height: var(--touch);
  }
</style>
