// The address of the view, `#/page?name=value`. Whatever selects a view is kept here, so each has a link.

import { untrack } from "svelte";
import { href, parseHash, type Params } from "./address.ts";

export { href };

class Route {
  page = $state("");
  /** A reader of one parameter does not run again when another one changes. */
  #params = $state<Record<string, string>>({});

  constructor() {
    this.#read();
    addEventListener("hashchange", () => this.#read());
  }

  get(name: string): string {
    return this.#params[name] ?? "";
  }

  /** Changes some parameters. With `replace` the browser's history gets no new step. */
  set(params: Params, { replace = false } = {}) {
    untrack(() => this.open(href(this.page, { ...this.#params, ...params }), replace));
  }

  open(hash: string, replace = false) {
    if (hash === location.hash) return;
    history[replace ? "replaceState" : "pushState"](null, "", hash);
    this.#read();
  }

  #read() {
    const { page, params } = parseHash(location.hash);
    this.page = page;
    for (const name of [...Object.keys(this.#params), ...params.keys()])
      this.#params[name] = params.get(name) ?? "";
  }
}

export const route = new Route();

export function go(page: string, params: Params = {}) {
  route.open(href(page, params));
}
