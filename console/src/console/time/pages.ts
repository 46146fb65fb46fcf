// The page for the past of keys.

import type { Page } from "../shell/pages.ts";

export const pages: Page[] = [
  {
    name: "changes",
    title: "Changes",
    group: "Data",
    order: 20,
    letter: "h",
    icon: "clock",
    load: () => import("./Changes.svelte"),
  },
];
