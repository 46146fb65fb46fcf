// The pages about the cluster itself.

import type { Page } from "../shell/pages.ts";

const group = "Cluster";

export const pages: Page[] = [
  {
    name: "members",
    title: "Members",
    group,
    order: 50,
    letter: "c",
    icon: "members",
    load: () => import("./Members.svelte"),
  },
  {
    name: "activity",
    title: "Activity",
    group,
    order: 51,
    letter: "a",
    icon: "chart",
    rootOnly: true,
    load: () => import("./Activity.svelte"),
  },
  {
    name: "maintenance",
    title: "Maintenance",
    group,
    order: 52,
    letter: "m",
    icon: "sliders",
    rootOnly: true,
    load: () => import("./Maintenance.svelte"),
  },
];
