// Patterns for the member's search, in which `\xNN` stands for a byte, as it does wherever keys are shown.

/** An escape or a class of a regular expression. */
const TOKEN = /\\x[0-9a-f]{2}|\\.|\[(?:\[:\w+:\]|\\.|[^\]\\])*\]/gi;
const HIGH_BYTE = /\\x[89a-f][0-9a-f]/i;
/** An escape that `parse` knows, or a character that has a meaning in a regular expression. */
const SPECIAL = /\\(?:\\|x[0-9a-f]{2})|[\\.+*?()|[\]{}^$]/gi;

export function patternOf(typed: string, isRegex: boolean): { pattern: string; regex: boolean } {
  if (isRegex) return { pattern: withBytes(typed), regex: true };
  const parsed = typed.replace(SPECIAL, (found) => (found.length > 1 ? found : `\\${found}`));
  const literal = typed.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&");
  // A value is shown without escapes, so the text is also looked for as it stands.
  return parsed === literal
    ? { pattern: typed, regex: false }
    : { pattern: `${withBytes(parsed)}|${literal}`, regex: true };
}

/** With Unicode on, the member would take `\xff` for the letter ÿ. */
const withBytes = (regex: string) =>
  regex.replace(TOKEN, (token) => (HIGH_BYTE.test(token) ? `(?-u:${token})` : token));
