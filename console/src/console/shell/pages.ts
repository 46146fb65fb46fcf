// The pages of the console. Each folder lists its own in a `pages.ts`.

import type { Component } from "svelte";
import type { IconName } from "../../design/Icon.svelte";

export interface Page {
  /** Its name in the address. */
  name: string;
  title: string;
  group: string;
  /** Its place in the navigation. The first page is the start page. */
  order: number;
  /** The key that opens it after `g`. */
  letter: string;
  icon: IconName;
  rootOnly?: boolean;
  load: () => { default: Component } | Promise<{ default: Component }>;
}

const lists = import.meta.glob<Page[]>(["../*/pages.ts", "!../shell/*"], { eager: true, import: "pages" });

export const PAGES = Object.values(lists)
  .flat()
  .sort((a, b) => a.order - b.order);
