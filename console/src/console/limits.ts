// Limits and intervals of the shell, and of the pages for live data and the cluster.

/** The time between two readings of what a page keeps current. */
export const POLL_MS = 2000;
/** The time for which a confirmation of success is shown. */
export const TOAST_MS = 5000;
/** The time within which the second key of a shortcut must follow the first. */
export const CHORD_MS = 2000;
/** The rows that the scroll bar of a list stands for. Browsers limit the height of an element. */
export const LIST_SLOTS_MAX = 50_000;
/** The keys that the palette suggests. */
export const PALETTE_KEYS_MAX = 8;
