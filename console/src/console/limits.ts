// All limits and intervals of the console: first those of the shell, and of the pages for live data
// and the cluster.

/** The time for which the first keys have network and processor to themselves, before the rest loads. */
export const SKETCH_WAIT_MS = 150;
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
/** The events that a watch keeps, and the bytes of their keys and values. The oldest are dropped. */
export const EVENTS_MAX = 10_000;
export const EVENT_BYTES_MAX = 32 * 1024 * 1024;
/** The time between two updates of a list of events, or of a countdown. */
export const FRAME_MS = 200;
/** The bytes of a value that a row shows. */
export const PREVIEW_BYTES_MAX = 200;
/** The keys of each permission in which leases are looked for, if the user may not list them. */
export const LEASED_KEYS_MAX = 1000;
/** The keys that look like those of locks after which the search for them ends. */
export const LOCK_MATCHES_MAX = 5000;
/** The locks that are shown, and the waiters of each. */
export const LOCKS_MAX = 50;
export const WAITERS_MAX = 20;
/** The pause after a search for locks, as a multiple of the time that it took. */
export const LOCK_SEARCH_PAUSE = 20;
/** The readings that a chart over time keeps. */
export const SAMPLES_MAX = 150;
/** The entries that a member may be behind when it is to lead or to vote. */
export const BEHIND_MAX = 10_000;
/** The parts of a snapshot that are held before they go to the browser's storage for files. */
export const SNAPSHOT_PARTS_MAX = 256;
/** The rows of each table of the busiest and the largest. */
export const TOP_ROWS_MAX = 10;
/** The time between two lists of leases for a user other than root, which may read values. */
export const LEASED_KEYS_POLL_MS = 10_000;
/** The time after which a member that is asked for its state counts as silent. */
export const PROBE_MS = 15_000;
/** The time after which pages no longer show a member as well, while they wait for its state. */
export const SILENT_MS = 5000;
/** The revisions that a watch catches up on after it was interrupted. */
export const REPLAYED_REVISIONS_MAX = 100_000n;

// Limits of the pages for keys, values, their past, and snapshots.

/** The children of a branch that are read at once. */
export const PAGE_CHILDREN = 256;
/** The rows above and below those in view that are read before they are needed. */
export const READ_AHEAD_ROWS = 128;
/** The pages that a branch keeps; the one that was read first is evicted. */
export const BRANCH_PAGES_MAX = 32;
/** The pages whose bytes are measured at the same time. Each takes one of six connections. */
export const MEASURES_MAX = 2;
/** The levels that open by themselves because each has one branch and nothing else. */
export const LONE_LEVELS_MAX = 3;
/** The matches or changes after which a list waits to be asked for more. */
export const LIST_BATCH = 10_000;
/** How far back a member knows its revision for each second. Before that it knows one a minute. */
export const EXACT_TIMES_MS = 10 * 60_000;
/** The pause in typing after which a time is looked up in the archive. */
export const LOOKUP_PAUSE_MS = 400;
/** The bytes of an unpacked value. */
export const UNPACKED_BYTES_MAX = 8 * 1024 * 1024;
/** The characters of a text that is parsed to see whether it is YAML. */
export const YAML_CHARS_MAX = 128 * 1024;
/** The levels of JSON that are indented. */
export const INDENT_LEVELS_MAX = 40;
/** The lines of a value that is merged line by line, which may take quadratic time. */
export const MERGE_LINES_MAX = 20_000;
/** The collisions of a merge that are chosen one by one. */
export const COLLISIONS_MAX = 200;
/** The bytes of an argument that Linux passes to a program. */
export const ARGUMENT_BYTES_MAX = 128 * 1024 - 1;
/** The characters of a key that a heading or a sentence shows. */
export const NAME_CHARS_MAX = 160;
/** The keys and the bytes of a restore, which the page holds in memory. */
export const RESTORED_KEYS_MAX = 100_000;
export const RESTORED_BYTES_MAX = 256 * 1024 * 1024;
/** The bytes of the values that are read at once, where their sizes are known. */
export const READ_BYTES_MAX = 4 * 1024 * 1024;
/** The live keys in the ranges that guard a restore. All writes wait while they are compared. */
export const GUARDED_KEYS_MAX = 100_000;
/** The keys of a snapshot, and of the cluster, that are compared. */
export const SNAPSHOT_KEYS_MAX = 2_000_000;
/** The bytes of a snapshot that are read at once. */
export const SNAPSHOT_CHUNK_BYTES = 256 * 1024;
/** The bytes of a snapshot whose checksum is verified. Browsers hash only what is in memory. */
export const SNAPSHOT_VERIFIED_BYTES_MAX = 512 * 1024 * 1024;
/** The live keys that are read at once for a comparison. */
export const COMPARED_KEYS = 2000;
