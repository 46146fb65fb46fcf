// The pages for what changes while one looks.

import type { Page } from "../shell/pages.ts";

const group = "Live";

export const pages: Page[] = [
  {
    name: "watch",
    title: "Watch",
    group,
    order: 40,
    letter: "w",
    icon: "pulse",
    load: () => import("./Watch.svelte"),
  },
  {
    name: "leases",
    title: "Leases",
    group,
    order: 41,
    letter: "l",
    icon: "hourglass",
    load: () => import("./Leases.svelte"),
  },
  {
    name: "locks",
    title: "Locks",
    group,
    order: 42,
    letter: "o",
    icon: "lock",
    load: () => import("./Locks.svelte"),
  },
];
