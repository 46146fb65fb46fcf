// The page for snapshot files.

import type { Page } from "../shell/pages.ts";

export const pages: Page[] = [
  {
    name: "snapshots",
    title: "Snapshots",
    group: "Data",
    order: 30,
    letter: "n",
    icon: "archive",
    load: () => import("./Snapshots.svelte"),
  },
];
