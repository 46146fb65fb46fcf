// The pages for looking at keys.

import type { Page } from "../shell/pages.ts";

export const pages: Page[] = [
  {
    name: "keys",
    title: "Keys",
    group: "Data",
    order: 10,
    letter: "k",
    icon: "tree",
    load: () => import("./Keys.svelte"),
  },
  {
    name: "search",
    title: "Search",
    group: "Data",
    order: 15,
    letter: "s",
    icon: "search",
    load: () => import("./Search.svelte"),
  },
];
