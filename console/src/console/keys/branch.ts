// An open branch of the tree of keys: the pages of its children that were read, and its open branches.
//
// It is read at one revision, so the number of a child never changes.

import { fromWire, toWire, type Bytes } from "../api/bytes.ts";
import type { call } from "../api/client.ts";
import { BRANCH_PAGES_MAX, LONE_LEVELS_MAX, PAGE_CHILDREN } from "../limits.ts";
import { overlap, reading, type Span } from "./span.ts";

/** What all branches of a tree share. An empty revision is set by the first response. */
export interface Source {
  span: Span;
  separator: Bytes;
  revision: string;
  call: typeof call;
  signal?: AbortSignal;
}

export interface Child {
  key: Bytes;
  isBranch: boolean;
  keys: string;
  /** Unknown for a branch until it is measured. */
  bytes: string | undefined;
}

/** A child by its number, which may not have been read yet. */
export interface Place {
  branch: Branch;
  index: number;
}

interface ChildrenResponse {
  revision: string;
  children?: { key: string; is_branch?: boolean; keys: string; bytes?: string }[];
  next?: string;
}

interface Outline {
  children?: string;
  stride: string;
  marks?: string[];
}

export const pageOf = (index: number) => Math.floor(index / PAGE_CHILDREN);

export class Branch {
  readonly prefix: Bytes;
  readonly parent: Place | undefined;
  readonly depth: number;
  /** The number of children; until the outline has arrived, those of the first page. */
  count = 0;
  /** In the order of their numbers. */
  open: Branch[] = [];
  #source: Source;
  #pages = new Map<number, Child[]>();
  #outline: Promise<Outline> | undefined;

  constructor(source: Source, prefix: Bytes, parent?: Place) {
    this.#source = source;
    this.prefix = prefix;
    this.parent = parent;
    this.depth = parent ? parent.branch.depth + 1 : 0;
  }

  /** The number of rows: children, and the rows of open branches. */
  get rows(): number {
    return this.open.reduce((sum, branch) => sum + branch.rows, this.count);
  }

  child(index: number): Child | undefined {
    return this.#pages.get(pageOf(index))?.[index % PAGE_CHILDREN];
  }

  openAt(index: number): Branch | undefined {
    return this.open.find(({ parent }) => parent!.index === index);
  }

  /** The child in a row, counted from the first row of this branch. */
  locate(row: number): Place {
    for (const branch of this.open) {
      const inside = row - branch.parent!.index - 1;
      if (inside < 0) break;
      const { rows } = branch;
      if (inside < rows) return branch.locate(inside);
      row -= rows;
    }
    return { branch: this, index: row };
  }

  /** The row of a child in the whole tree. */
  rowOf(index: number): number {
    const first = this.parent ? this.parent.branch.rowOf(this.parent.index) + 1 : 0;
    const above = this.open.filter(({ parent }) => parent!.index < index);
    return above.reduce((sum, branch) => sum + branch.rows, first + index);
  }

  /** Reads a page, with `sizes` also the bytes of its branches. */
  async read(page: number, sizes = false) {
    let { key, skip } = await this.#startOf(page * PAGE_CHILDREN);
    const children: Child[] = [];
    // A response with very long keys ends early.
    while (key && children.length < PAGE_CHILDREN) {
      const fields = { skip, sizes, limit: PAGE_CHILDREN - children.length };
      const response = await this.#call<ChildrenResponse>("children", { ...this.#source.span, key }, fields);
      this.#source.revision = response.revision;
      for (const { key, is_branch = false, keys, bytes } of response.children ?? []) {
        children.push({ key: fromWire(key), isBranch: is_branch, keys, bytes });
      }
      [key, skip] = [fromWire(response.next), 0];
    }
    this.#pages.set(page, children);
    if (this.#pages.size > BRANCH_PAGES_MAX) this.#pages.delete(this.#pages.keys().next().value!);
    this.count ||= children.length;
  }

  /** Counts all children, once the first page was read. */
  async countAll() {
    if (this.count >= PAGE_CHILDREN) this.count = Number((await this.#outlined()).children);
  }

  /** The number of the child with this key, which is then in memory; -1 if there is none. */
  async find(key: Bytes): Promise<number> {
    for (const [page, children] of this.#pages) {
      const at = children.findIndex((child) => child.key === key);
      if (at >= 0) return page * PAGE_CHILDREN + at;
    }
    if (this.count < PAGE_CHILDREN) return -1;
    await this.countAll();
    const { marks = [], stride } = await this.#outlined();
    const mark = Math.max(
      0,
      marks.findLastIndex((mark) => fromWire(mark) <= key),
    );
    const between = overlap(this.#source.span, { key: fromWire(marks[mark]), end: key });
    const before = between && (await this.#call<Outline>("outline", between));
    const index = mark * Number(stride) + Number(before?.children ?? 0);
    if (index < this.count) await this.read(pageOf(index));
    return this.child(index)?.key === key ? index : -1;
  }

  /** The nearest known key before a child, and the children from there to it. */
  async #startOf(index: number) {
    if (!index) return { key: this.#source.span.key, skip: 0 };
    const { marks = [], stride } = await this.#outlined();
    return { key: fromWire(marks[Math.floor(index / Number(stride))]), skip: index % Number(stride) };
  }

  #outlined(): Promise<Outline> {
    return (this.#outline ??= this.#call<Outline>("outline", this.#source.span));
  }

  #call<Response>(method: string, span: Span, fields = {}): Promise<Response> {
    const { revision, separator, call, signal } = this.#source;
    const request = {
      span: reading(span, revision),
      prefix: toWire(this.prefix),
      separator: toWire(separator),
    };
    return call(`browse/${method}`, { ...request, ...fields }, signal);
  }
}

/** Reads the root of a tree, and opens each level that has one branch and nothing else. Returns all levels. */
export async function readTop(source: Source, prefix: Bytes): Promise<Branch[]> {
  const levels = [new Branch(source, prefix)];
  for (const branch of levels) {
    await branch.read(0);
    if (branch.count !== 1 || !branch.child(0)!.isBranch || branch.depth >= LONE_LEVELS_MAX) break;
    branch.open = [new Branch(source, branch.child(0)!.key, { branch, index: 0 })];
    levels.push(...branch.open);
  }
  return levels;
}
