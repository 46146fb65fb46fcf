// The address of the view, `#/page?name=value`. Whatever selects a view is kept here, so each has a link.

import { untrack } from "svelte";
import { SvelteMap } from "svelte/reactivity";
import { href, parseHash, type Params } from "./address.ts";

export { href };

class Route {
  page = $state("");
  /** A reader of one parameter does not run again when another one changes. */
  #params = new SvelteMap<string, string>();

  constructor() {
    this.#read();
    addEventListener("hashchange", () => this.#read());
  }

  get(name: string): string {
    const value = $derived(this.#params.get(name) ?? "");
    return value;
  }

  /** Changes some parameters. With `replace` the browser's history gets no new step. */
  set(params: Params, { replace = false } = {}) {
    untrack(() => this.open(href(this.page, { ...Object.fromEntries(this.#params), ...params }), replace));
  }

  open(hash: string, replace = false) {
    if (hash === location.hash) return;
    history[replace ? "replaceState" : "pushState"](null, "", hash);
    this.#read();
  }

  #read() {
    const { page, params } = parseHash(location.hash);
    this.page = page;
    for (const name of [...this.#params.keys()]) if (!params.has(name)) this.#params.delete(name);
    for (const [name, value] of params) this.#params.set(name, value);
  }
}

export const route = new Route();

export function go(page: string, params: Params = {}) {
  route.open(href(page, params));
}
