// The tree of keys as numbered rows. Only the rows near the view are read, so its size does not matter.

import type { Bytes } from "../api/bytes.ts";
import { isAbort } from "../api/errors.ts";
import { Branch, pageOf, readTop, type Place, type Source } from "./branch.ts";
import { MEASURES_MAX, READ_AHEAD_ROWS } from "../limits.ts";
import { painted } from "../ui/painted.ts";

export class Tree {
  readonly source: Source;
  /** Why rows are missing. Nothing more is read after an error. */
  error = $state.raw<unknown>();
  #root: Branch;
  /** Rises with each change of the branches, which are plain objects. */
  #version = $state(0);
  #inView = { first: 0, last: -1 };
  #isReading = false;
  #measuring: Branch[] = [];

  private constructor(source: Source, root: Branch) {
    this.source = source;
    this.#root = root;
  }

  /** Reads the first rows, and opens the branches that are open in the tree that this one replaces. */
  static async load(source: Source, prefix: Bytes, before?: Tree): Promise<Tree> {
    const levels = await readTop(source, prefix);
    const tree = new Tree(source, levels[0]!);
    tree.#scan(() => levels.at(-1)!.countAll());
    if (before && before.#root.prefix === prefix) await tree.#reopen(tree.#root, before.#root);
    return tree;
  }

  get rows(): number {
    void this.#version;
    return this.#root.rows;
  }

  at(row: number) {
    void this.#version;
    const { branch, index } = this.#root.locate(row);
    return { branch, index, child: branch.child(index), isOpen: branch.openAt(index) !== undefined };
  }

  /** Sets the rows in view. */
  show(first: number, last: number) {
    this.#inView = { first, last };
    this.#fill();
  }

  /** Opens or closes the branch in a row. */
  toggle(row: number) {
    const { branch, index, isOpen } = this.at(row);
    if (!isOpen) return void this.#track(this.#open({ branch, index }));
    branch.open = branch.open.filter(({ parent }) => parent!.index !== index);
    this.#changed();
  }

  /** Opens the branches above a key, or above a branch, and returns its place if it is there. */
  reveal(key: Bytes, isBranch: boolean): Promise<Place | undefined> {
    return this.#track(this.#descend(this.#root, key, isBranch));
  }

  async #descend(branch: Branch, key: Bytes, isBranch: boolean): Promise<Place | undefined> {
    const { separator } = this.source;
    const at = separator ? key.indexOf(separator, branch.prefix.length) : -1;
    const name = at < 0 ? key : key.slice(0, at + separator.length);
    const place = { branch, index: await branch.find(name) };
    if (place.index < 0) return undefined;
    if (at < 0 || (isBranch && name === key)) return place;
    return this.#descend(await this.#open(place), key, isBranch);
  }

  async #reopen(branch: Branch, before: Branch) {
    const reopened = before.open.map(async (old) => {
      const index = await branch.find(old.prefix);
      if (branch.child(index)?.isBranch) await this.#reopen(await this.#open({ branch, index }), old);
    });
    // With all rows counted, the list stays where it was scrolled to.
    await Promise.all([branch.countAll(), ...reopened]);
  }

  async #open({ branch, index }: Place): Promise<Branch> {
    const opened = new Branch(this.source, branch.child(index)!.key, { branch, index });
    if (!branch.openAt(index)) await this.#begin(opened);
    // It may have been opened meanwhile.
    if (!branch.openAt(index)) branch.open.push(opened);
    branch.open.sort((a, b) => a.parent!.index - b.parent!.index);
    return branch.openAt(index)!;
  }

  async #begin(branch: Branch) {
    await branch.read(0);
    this.#scan(() => branch.countAll());
  }

  /** Reads what the rows in view lack. One page at a time, so that rows that fly by are skipped. */
  #fill() {
    if (this.error || this.source.signal?.aborted) return;
    const last = Math.min(this.#inView.last, this.#root.rows - 1);
    for (let row = this.#inView.first; row <= last; row++) {
      const { branch, index } = this.#root.locate(row);
      const child = branch.child(index);
      if (!child) this.#read(branch, pageOf(index));
      else if (!child.bytes) this.#measure(branch, pageOf(index));
    }
    for (const row of [last + READ_AHEAD_ROWS, this.#inView.first - READ_AHEAD_ROWS]) {
      if (row < 0 || row >= this.#root.rows) continue;
      const { branch, index } = this.#root.locate(row);
      if (!branch.child(index)) this.#read(branch, pageOf(index));
    }
  }

  #read(branch: Branch, page: number) {
    if (this.#isReading) return;
    this.#isReading = true;
    void this.#track(branch.read(page).finally(() => (this.#isReading = false)));
  }

  #measure(branch: Branch, page: number) {
    const busy = this.#measuring;
    if (busy.length >= MEASURES_MAX || busy.includes(branch)) return;
    busy.push(branch);
    this.#scan(() => branch.read(page, true).finally(() => busy.splice(busy.indexOf(branch), 1)));
  }

  /** Starts a visit of many keys once the rows are drawn: browser and member often share their processors. */
  #scan(work: () => Promise<void>) {
    void this.#track(painted().then(work));
  }

  /** Shows the result of work on the branches, or its error. */
  async #track<T>(work: Promise<T>): Promise<T | undefined> {
    try {
      return await work;
    } catch (error) {
      if (!isAbort(error)) this.error = error;
      return undefined;
    } finally {
      this.#changed();
    }
  }

  #changed() {
    this.#version++;
    this.#fill();
  }
}
