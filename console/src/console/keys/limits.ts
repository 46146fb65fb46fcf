// Limits of the pages for keys, values, their past, and snapshots.

/** The children of a branch that are read at once. */
export const PAGE_CHILDREN = 256;
/** The pages that a branch keeps; the one that was read first is evicted. */
export const BRANCH_PAGES_MAX = 32;
/** The pages whose bytes are measured at the same time. Each takes one of six connections. */
export const MEASURES_MAX = 2;
/** The levels that open by themselves because each has one branch and nothing else. */
export const LONE_LEVELS_MAX = 3;
/** The matches or changes after which a list waits to be asked for more. */
export const LIST_BATCH = 10_000;
/** The bytes of an unpacked value. */
export const UNPACKED_BYTES_MAX = 8 * 1024 * 1024;
/** The characters of a text that is parsed to see whether it is YAML. */
export const YAML_CHARS_MAX = 128 * 1024;
/** The levels of JSON that are indented. */
export const INDENT_LEVELS_MAX = 40;
/** The lines of a value that is merged line by line, which may take quadratic time. */
export const MERGE_LINES_MAX = 3000;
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
