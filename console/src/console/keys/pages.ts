// The pages for looking at keys.

import type { Page } from "../shell/pages.ts";
import Keys from "./Keys.svelte";

export const pages: Page[] = [
  {
    name: "keys",
    title: "Keys",
    group: "Data",
    order: 10,
    letter: "k",
    icon: "tree",
    // The start page comes with the shell, which saves a round trip.
    load: () => ({ default: Keys }),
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
