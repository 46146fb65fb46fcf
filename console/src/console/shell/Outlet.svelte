<!-- Loads and shows the page that the address names. -->
<script lang="ts" module>
  import { PAGES } from "./pages.ts";
  import { href, route } from "./router.svelte.ts";

  export const currentPage = () => (route.page ? PAGES.find(({ name }) => name === route.page) : PAGES[0]);
</script>

<script lang="ts">
  import Empty from "../ui/Empty.svelte";
  import Frame from "../ui/Frame.svelte";
  import Problem from "../ui/Problem.svelte";
  import { session } from "./session.svelte.ts";

  const page = $derived(currentPage());
</script>

{#key page}
  {#if !page}
    <Frame title="No such page">
      <p>The link may be cut off, or from another version. <a href={href("")}>Go to the start.</a></p>
    </Frame>
  {:else if page.rootOnly && !session.isRoot}
    <Frame title={page.title}>
      <Empty title="This page needs the role root">Log in as a user who has it.</Empty>
    </Frame>
  {:else}
    {#await page.load() then { default: Content }}
      <Content />
    {:catch}
      <Frame title={page.title}>
        <Problem
          error="This page could not be loaded: the member is down, or was upgraded. Reload once it runs."
          retry={() => location.reload()}
        />
      </Frame>
    {/await}
  {/if}
{/key}
