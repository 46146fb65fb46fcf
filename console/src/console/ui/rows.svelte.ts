// Which rows of a long list are in view.
//
// The virtualizer gets at most LIST_SLOTS_MAX slots, and slot n shows row n + shift. Scrolling moves
// row by row; a jump of the scroll bar changes the shift, so that the bar spans all rows.

import {
  defaultRangeExtractor,
  elementScroll,
  observeElementOffset,
  observeElementRect,
  Virtualizer,
} from "@tanstack/virtual-core";
import { LIST_SLOTS_MAX } from "../limits.ts";

/** Rows at both ends for which the shift is constant, so that there is always space to scroll. */
const EDGE = 5000;
/** A move by more slots than this, while no wheel or finger scrolls, is a jump. */
const JUMP = 50;
const OVERSCAN = 8;
/** Rows come and go in groups of this size, so that most frames only move what is drawn already. */
const GROUP = 6;

export class Rows {
  slots = $state.raw<number[]>([]);
  shift = $state(0);
  /** Whether a wheel or a finger causes the present scrolling. */
  isGliding = false;
  /** Whether the rows move by it. A wheel may also turn at an end of the list. */
  isRolling = $state(false);

  #count = 0;
  #height = 1;
  /** The slot at the upper edge, with its fraction. */
  #top = 0;
  #element: HTMLElement | null = null;
  #virtualizer = new Virtualizer<HTMLElement, HTMLElement>({
    count: 0,
    overscan: OVERSCAN,
    // The same number of rows at any offset, so that one comes for each that goes.
    rangeExtractor: (range): number[] => {
      const fitting = Math.ceil(this.#virtualizer.scrollRect!.height / this.#height);
      const startIndex = range.startIndex - (range.startIndex % GROUP);
      return defaultRangeExtractor({ ...range, startIndex, endIndex: startIndex + GROUP + fitting });
    },
    estimateSize: () => this.#height,
    getScrollElement: () => this.#element,
    scrollToFn: elementScroll,
    observeElementRect,
    observeElementOffset,
    onChange: () => this.#moved(),
  });

  /** Follows the element that scrolls, until the returned function is called. */
  mount(element: HTMLElement): () => void {
    this.#element = element;
    this.#virtualizer._willUpdate();
    return this.#virtualizer._didMount();
  }

  resize(count: number, height: number) {
    [this.#count, this.#height] = [count, height];
    this.shift = Math.min(this.shift, this.#excess);
    this.#virtualizer.setOptions({ ...this.#virtualizer.options, count: count - this.#excess });
    this.#virtualizer.measure();
  }

  /** The number of rows that fit. */
  get page(): number {
    return (this.#element?.clientHeight ?? 0) / this.#height;
  }

  /** Scrolls as little as is needed to show a row. */
  reveal(row: number) {
    if (!this.#element) return;
    const top = this.shift + this.#element.scrollTop / this.#height;
    if (row < top) this.#place(row);
    else if (row + 1 > top + this.page) this.#place(row + 1 - this.page);
  }

  /** Moves the scroll bar to where the rows in view are among all, once gliding has ended. */
  settle() {
    if (this.isGliding && this.#excess) this.#place(this.shift + this.#element!.scrollTop / this.#height);
    this.isGliding = this.isRolling = false;
  }

  get #excess(): number {
    return Math.max(0, this.#count - LIST_SLOTS_MAX);
  }

  #shiftAt(position: number, length: number): number {
    return Math.round(this.#excess * Math.min(1, Math.max(0, (position - EDGE) / (length - 2 * EDGE))));
  }

  #place(row: number) {
    this.shift = this.#excess && this.#shiftAt(row, this.#count);
    this.#top = row - this.shift;
    this.#element!.scrollTop = this.#top * this.#height;
  }

  #moved() {
    const top = (this.#element?.scrollTop ?? 0) / this.#height;
    if (!this.isGliding && Math.abs(top - this.#top) > JUMP) this.shift = this.#shiftAt(top, LIST_SLOTS_MAX);
    this.#top = top;
    this.isRolling = this.isGliding && this.#virtualizer.isScrolling;
    this.slots = this.#virtualizer.getVirtualIndexes();
  }
}
