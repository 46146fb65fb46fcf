// The page for users and roles.

import type { Page } from "../shell/pages.ts";

export const pages: Page[] = [
  {
    name: "access",
    title: "Access",
    group: "Cluster",
    order: 60,
    letter: "u",
    icon: "user",
    load: () => import("./Access.svelte"),
  },
];
