// Numbers, sizes, times and ids as people read them. A 64-bit number may come as a string.
//
// Intl is not used: loading its locale data would delay the first screen.

import { NAME_CHARS_MAX } from "../limits.ts";

type Numeric = number | bigint | string;

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

export function count(number: Numeric = 0): string {
  const rounded = typeof number === "number" ? Number(number.toFixed(1)) : BigInt(number);
  return String(rounded).replace(/\B(?=(\d{3})+\b)/g, ",");
}

export function plural(number: Numeric | undefined, one: string, many = `${one}s`): string {
  return `${count(number)} ${Number(number) === 1 ? one : many}`;
}

export function size(bytes: Numeric = 0): string {
  const unit = Math.min(Math.floor(Math.log2(Math.max(Number(bytes), 1)) / 10), UNITS.length - 1);
  return `${count(Number(bytes) / 1024 ** unit)} ${UNITS[unit]}`;
}

export function duration(ms: number): string {
  if (ms < 1000) return `${ms < 10 ? Number(ms.toPrecision(2)) : Math.round(ms)} ms`;
  if (ms < 60_000) return `${count(ms / 1000)} s`;
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 60) return `${minutes} min ${Math.floor(ms / 1000) % 60} s`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ${minutes % 60} min` : plural(Math.floor(hours / 24), "day");
}

/** A duration in whole seconds. */
export const seconds = (s: Numeric = 0) => (Number(s) ? duration(Number(s) * 1000) : "0 s");

/** A duration in microseconds, or a dash if there is none. */
export const micros = (us?: string) => (us ? duration(Number(us) / 1000) : "–");

/** The local time of day. */
export const clock = (unixMs: number) => new Date(unixMs).toTimeString().slice(0, 8);

/** A name without its middle, if it is long. */
export function abridge(name: string): string {
  const [characters, half] = [[...name], NAME_CHARS_MAX / 2];
  if (characters.length <= NAME_CHARS_MAX) return name;
  const left = plural(characters.length - NAME_CHARS_MAX, "character");
  return `${characters.slice(0, half).join("")} … ${left} … ${characters.slice(-half).join("")}`;
}

/** The id of a member or lease, as etcdctl takes it. */
export const hexId = (id: Numeric) => BigInt(id).toString(16);
