// Reads a bbolt file piece by piece, without sending it anywhere. The layout is described in
// crates/core/bolt/src/format.rs.
//
// Invariant: any bytes end in a result or an error, since no page of a bucket is visited twice.

import { fromArray } from "../api/bytes.ts";
import { SNAPSHOT_CHUNK_BYTES } from "../limits.ts";

const MAGIC = 0xed0cdaed;
const VERSION = 2;
/** The size of the header of a page, of an element, and of the header of a bucket. */
const UNIT = 16;
const META_SUMMED_BYTES = 56;
const [BRANCH, LEAF] = [1, 2];

/** Bytes of the file, and where they begin. */
export interface Piece {
  bytes: Uint8Array;
  offset: number;
}

type Visit = (key: Uint8Array, value: Piece) => void;

export const damaged = () =>
  new Error("This snapshot is damaged or cut off. Copy it again, or take another.");
export const viewOf = (bytes: Uint8Array) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export function part({ bytes, offset }: Piece, start: number, length: number): Piece {
  if (length < 0 || start + length > bytes.length) throw damaged();
  return { bytes: bytes.subarray(start, start + length), offset: offset + start };
}

export class Bolt {
  #file: Blob;
  #signal: AbortSignal;
  #chunk: Piece = { bytes: new Uint8Array(), offset: 0 };
  #pageBytes = 0;

  constructor(file: Blob, signal: AbortSignal) {
    [this.#file, this.#signal] = [file, signal];
  }

  /** Visits the entries of a bucket in order. Returns whether there is such a bucket. */
  async walk(name: string, visit: Visit): Promise<boolean> {
    let bucket: Piece | undefined;
    await this.#descend(await this.#root(), new Set(), (key, value) => {
      if (fromArray(key) === name) bucket = value;
    });
    if (!bucket) return false;
    const inline = part(bucket, UNIT, bucket.bytes.length - UNIT);
    const root = Number(viewOf(bucket.bytes).getBigUint64(0, true));
    await (root ? this.#descend(root, new Set(), visit) : this.#visit(inline, new Set(), visit));
    return true;
  }

  /** The root page, by the meta page with the later transaction. */
  async #root(): Promise<number> {
    const first = await this.#meta(0);
    if (!first)
      throw new Error(
        "This file is no snapshot. Choose one that etcdctl snapshot save or this console has written.",
      );
    this.#pageBytes = first.getUint32(8, true);
    const second = await this.#meta(this.#pageBytes);
    const newest = second && second.getBigUint64(48, true) > first.getBigUint64(48, true) ? second : first;
    if (Number(newest.getBigUint64(40, true)) * this.#pageBytes > this.#file.size) throw damaged();
    return Number(newest.getBigUint64(16, true));
  }

  async #meta(offset: number): Promise<DataView | undefined> {
    const length = META_SUMMED_BYTES + 8;
    if (offset + UNIT + length > this.#file.size) return undefined;
    const { bytes } = await this.#read(offset + UNIT, length);
    const fnv1a = bytes
      .subarray(0, META_SUMMED_BYTES)
      .reduce((sum, byte) => BigInt.asUintN(64, (sum ^ BigInt(byte)) * 0x100000001b3n), 0xcbf29ce484222325n);
    const meta = viewOf(bytes);
    const isKnown = meta.getUint32(0, true) === MAGIC && meta.getUint32(4, true) === VERSION;
    return isKnown && meta.getBigUint64(META_SUMMED_BYTES, true) === fnv1a ? meta : undefined;
  }

  async #descend(id: number, seen: Set<number>, visit: Visit) {
    if (seen.has(id)) throw damaged();
    seen.add(id);
    const offset = id * this.#pageBytes;
    const overflow = viewOf((await this.#read(offset, UNIT)).bytes).getUint32(12, true);
    await this.#visit(await this.#read(offset, (1 + overflow) * this.#pageBytes), seen, visit);
  }

  async #visit(page: Piece, seen: Set<number>, visit: Visit) {
    const header = viewOf(part(page, 0, UNIT).bytes);
    const flags = header.getUint16(8, true);
    if (flags !== BRANCH && flags !== LEAF) throw damaged();
    const elements = viewOf(part(page, 0, (1 + header.getUint16(10, true)) * UNIT).bytes);
    for (let at = UNIT; at < elements.byteLength; at += UNIT) {
      if (flags === BRANCH) {
        await this.#descend(Number(elements.getBigUint64(at + 8, true)), seen, visit);
      } else {
        const [start, keyBytes] = [at + elements.getUint32(at + 4, true), elements.getUint32(at + 8, true)];
        visit(
          part(page, start, keyBytes).bytes,
          part(page, start + keyBytes, elements.getUint32(at + 12, true)),
        );
      }
    }
  }

  async #read(offset: number, length: number): Promise<Piece> {
    if (offset + length > this.#file.size) throw damaged();
    const start = offset - this.#chunk.offset;
    if (start >= 0 && start + length <= this.#chunk.bytes.length) return part(this.#chunk, start, length);
    this.#signal.throwIfAborted();
    const slice = this.#file.slice(offset, offset + Math.max(length, SNAPSHOT_CHUNK_BYTES));
    this.#chunk = { bytes: new Uint8Array(await slice.arrayBuffer()), offset };
    return part(this.#chunk, 0, length);
  }
}
