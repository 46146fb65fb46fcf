// The keys of a snapshot file. Values stay in the file; in memory are their places and digests.

import { fromArray, type Bytes } from "../api/bytes.ts";
import { SNAPSHOT_KEYS_MAX, SNAPSHOT_VERIFIED_BYTES_MAX } from "../limits.ts";
import { has, type Span } from "../keys/span.ts";
import { count } from "../ui/format.ts";
import { Bolt, damaged, part, viewOf, type Piece } from "./bolt.ts";

/** The length of the name of a put. That of a deletion has one byte more. */
const REVISION_BYTES = 17;
const SHA256_BYTES = 32;
/** The beginning of the file that Tenet keeps where etcd has its database. */
const NOTE = "This is a data directory of Tenet";
/** Tags of a KeyValue. All its fields but key and value are numbers. */
const [KEY_TAG, VALUE_TAG, LEASE_TAG] = [0x0a, 0x2a, 0x30];

export interface Stored {
  offset: number;
  length: number;
  digest: number;
  hasLease: boolean;
}

export interface Snapshot {
  file: Blob;
  span: Span;
  /** The revision of the last change in it. */
  revision: string;
  isVerified: boolean;
  keys: Map<Bytes, Stored>;
}

/** Reads the newest state of the keys of a span. */
export async function readSnapshot(file: Blob, span: Span, signal: AbortSignal): Promise<Snapshot> {
  if ((await file.slice(0, NOTE.length).text()) === NOTE)
    throw new Error(
      "This is member/snap/db of Tenet, which has no keys: they are in member/store. Take a snapshot of the running member with etcdctl snapshot save.",
    );
  const keys = new Map<Bytes, Stored>();
  let last: Uint8Array | undefined;
  const hasKeys = await new Bolt(file, signal).walk("key", (name, record) => {
    if (name.length < REVISION_BYTES) throw damaged();
    last = name;
    const { key, value, hasLease } = decode(record);
    if (!has(span, key)) return;
    if (name.length > REVISION_BYTES) keys.delete(key);
    else
      keys.set(key, {
        offset: value.offset,
        length: value.bytes.length,
        digest: digest(value.bytes),
        hasLease,
      });
    checkCount(keys.size);
  });
  if (!hasKeys) throw new Error("This is a database of another program. Choose a snapshot of etcd or Tenet.");
  const revision = String(last ? viewOf(last).getBigInt64(0) : 1);
  return { file, span, revision, keys, isVerified: await verify(file) };
}

export async function storedValue({ file, keys }: Snapshot, key: Bytes): Promise<Bytes | null> {
  const stored = keys.get(key);
  if (!stored) return null;
  return fromArray(
    new Uint8Array(await file.slice(stored.offset, stored.offset + stored.length).arrayBuffer()),
  );
}

export function checkCount(keys: number) {
  if (keys > SNAPSHOT_KEYS_MAX)
    throw new Error(`These are more than ${count(SNAPSHOT_KEYS_MAX)} keys. Choose a longer prefix.`);
}

/** 53 bits of two multiplicative hashes, which tell values apart unless they were made to collide. */
export function digest(bytes: Uint8Array): number {
  let [low, high] = [0x811c9dc5, bytes.length];
  for (const byte of bytes) {
    low = Math.imul(low ^ byte, 0x01000193);
    high = Math.imul(high ^ (high >>> 15) ^ byte, 0x85ebca6b);
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}

function decode(record: Piece): { key: Bytes; value: Piece; hasLease: boolean } {
  const decoded = { key: "", value: part(record, 0, 0), hasLease: false };
  let at = 0;
  const varint = () => {
    for (let number = 0, scale = 1; at < record.bytes.length && scale < 2 ** 64; scale *= 128) {
      const byte = record.bytes[at++]!;
      number += (byte & 127) * scale;
      if (byte < 128) return number;
    }
    throw damaged();
  };
  while (at < record.bytes.length) {
    const [tag, length] = [varint(), varint()];
    if (tag === LEASE_TAG) decoded.hasLease = length !== 0;
    if (tag === KEY_TAG) decoded.key = fromArray(part(record, at, length).bytes);
    else if (tag === VALUE_TAG) decoded.value = part(record, at, length);
    else continue;
    at += length;
  }
  return decoded;
}

/** Checks the SHA-256 at the end of a file. Returns false if it has none, or the browser cannot. */
async function verify(file: Blob): Promise<boolean> {
  if (file.size % 512 !== SHA256_BYTES || file.size > SNAPSHOT_VERIFIED_BYTES_MAX || !crypto.subtle)
    return false;
  const bytes = new Uint8Array(await file.arrayBuffer());
  const sum = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes.subarray(0, -SHA256_BYTES)));
  if (fromArray(sum) !== fromArray(bytes.subarray(-SHA256_BYTES))) throw damaged();
  return true;
}
