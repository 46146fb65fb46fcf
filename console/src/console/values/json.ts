// Lays out JSON by changing only its white space, so that no digit, escape or repeated name is lost.

import { INDENT_LEVELS_MAX } from "../limits.ts";

const STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/.source;
const SPACE = new RegExp(`(${STRING})|\\s+`, "g");
const PUNCTUATION = new RegExp(`${STRING}|\\{\\}|\\[\\]|[{}[\\],:]`, "g");

/** Whether a text is an object or an array. */
export function isJson(text: string): boolean {
  try {
    return JSON.parse(text) instanceof Object;
  } catch {
    return false;
  }
}

export const compact = (json: string) => json.replace(SPACE, "$1");

export function indent(json: string): string {
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.min(depth, INDENT_LEVELS_MAX))}`;
  return compact(json).replace(PUNCTUATION, (token) => {
    if (token.length > 1) return token;
    if (token === ":") return ": ";
    const closes = "}]".includes(token);
    if (token !== ",") depth += closes ? -1 : 1;
    return closes ? line() + token : token + line();
  });
}
