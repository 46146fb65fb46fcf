<!-- Links to the pages that the user may see: a column, or on phones a row that scrolls. -->
<script lang="ts">
  import Icon from "../../design/Icon.svelte";
  import { useCommands } from "./commands.svelte.ts";
  import { currentPage } from "./Outlet.svelte";
  import { PAGES } from "./pages.ts";
  import { go, href } from "./router.svelte.ts";
  import { session } from "./session.svelte.ts";

  const pages = $derived(PAGES.filter(({ rootOnly }) => !rootOnly || session.isRoot));

  useCommands(() =>
    pages.map(({ name, title, letter }) => ({
      title: `Go to ${title}`,
      key: `g ${letter}`,
      run: () => go(name),
    })),
  );

  // Scrolling forces a layout, which must not hold up the first calls of the page.
  const reveal = (link: Element) =>
    void requestAnimationFrame(() => link.scrollIntoView({ block: "nearest", inline: "center" }));
</script>

<nav aria-label="Pages">
  {#each pages as page, index (page.name)}
    {const isCurrent = $derived(page === currentPage())}
    {#if page.group !== pages[index - 1]?.group}<p class="soft small">{page.group}</p>{/if}
    <a href={href(page.name)} aria-current={isCurrent ? "page" : undefined} {@attach isCurrent && reveal}>
      <Icon name={page.icon} />{page.title}
    </a>
  {/each}
  <a class="lab" href="/lab/" target="_blank"><Icon name="flask" />Raft lab</a>
</nav>

<style>
  nav {
    display: flex;
    flex-direction: column;
    padding: var(--gap-2);
    overflow: auto;
    border-right: 1px solid var(--line);
    background: var(--surface);
  }
  p {
    padding: var(--gap-3) var(--gap-3) var(--gap-1);
  }
  a {
    display: flex;
    flex: none;
    align-items: center;
    gap: var(--gap-2);
    min-height: var(--touch);
    padding: 0 var(--gap-3);
    border-radius: var(--round);
    text-decoration: none;
  }
  a:hover {
    background: var(--paper);
  }
  a[aria-current] {
    background: var(--chosen);
    font-weight: 700;
  }
  .lab {
    margin-top: auto;
  }
  @media (width < 48rem) {
    nav {
      flex-direction: row;
      border-right: 0;
      border-bottom: 1px solid var(--line);
    }
    p {
      display: none;
    }
  }
</style>
