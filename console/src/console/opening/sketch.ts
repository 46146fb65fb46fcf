// The first rows of the tree, drawn where the application will have them, while that is not loaded yet.

import { parse } from "../api/bytes.ts";
import { callAhead } from "../api/client.ts";
import { readTop, type Branch, type Child } from "../keys/branch.ts";
import { bytesOf, indentOf, nameOf, separatorOf } from "../keys/row.ts";
import { under } from "../keys/span.ts";
import { parseHash } from "../shell/address.ts";
import { plural } from "../ui/format.ts";
import styles from "./sketch.css?inline";

/** The height of a row in normal print. */
const ROW_PX = 30;

export class Sketch {
  #root = element("sketch");
  /** As a file, the styles would cost a request; the content policy allows no style element. */
  #sheet = new CSSStyleSheet();

  constructor(page: HTMLElement) {
    // Screen readers wait for the tree.
    this.#root.ariaHidden = "true";
    page.append(this.#root);
    document.adoptedStyleSheets = [this.#sheet];
  }

  /** Draws the rows, if the address leads to the top of a tree that can be read without a log-in. */
  async draw() {
    const { page, params } = parseHash(location.hash);
    if ((page && page !== "keys") || params.has("key") || params.has("dir")) return;
    // The application gets the same error, and explains it.
    const reading = readBranches(params).catch(() => []);
    this.#sheet.replaceSync(styles);
    const rows = (await reading).flatMap(rowsOf);
    if (!rows.length) return;
    this.#root.append(element("bar"), element("side"), element("rows", ...rows), element("details"));
    await onScreen();
  }

  erase() {
    this.#root.remove();
    document.adoptedStyleSheets = [];
  }
}

/**
 * Resolves once the first content of the page is on screen. Two frames are not enough: an application
 * from the cache would take the processor before the sketch is rasterized. A hidden tab never paints.
 */
function onScreen() {
  return new Promise<void>((done) => {
    new PerformanceObserver((entries) => {
      if (entries.getEntriesByName("first-contentful-paint").length) done();
    }).observe({ type: "paint", buffered: true });
  });
}

/** Makes the calls with which `Tree` begins. */
function readBranches(params: URLSearchParams): Promise<Branch[]> {
  const prefix = parse(params.get("prefix") ?? "");
  const revision = params.get("rev") ?? "";
  const source = { span: under(prefix), separator: separatorOf(params), revision, call: callAhead };
  return readTop(source, prefix);
}

function rowsOf(branch: Branch): HTMLElement[] {
  const length = Math.min(branch.count, innerHeight / ROW_PX);
  return Array.from({ length }, (_, index) => rowOf(branch, branch.child(index)!));
}

function rowOf(branch: Branch, child: Child): HTMLElement {
  const name = element("name", nameOf(branch, child));
  name.style.marginLeft = indentOf(branch);
  return element(
    "line",
    name,
    child.isBranch ? plural(child.keys, "key") : "",
    element("bytes", bytesOf(child)),
  );
}

function element(className: string, ...content: (Node | string)[]): HTMLElement {
  const made = Object.assign(document.createElement("div"), { className });
  made.append(...content);
  return made;
}
