// Writes and reads the part of an address after `#`.

/** Parameters that are empty or null are left out. */
export type Params = Record<string, string | null | undefined>;

export function href(page: string, params: Params = {}): string {
  const given = Object.entries(params).filter((entry): entry is [string, string] => Boolean(entry[1]));
  const query = new URLSearchParams(given).toString().replaceAll("%2F", "/");
  return `#/${page}${query && "?"}${query}`;
}

export function parseHash(hash: string): { page: string; params: URLSearchParams } {
  const [, page = "", query] = /^#?\/?([^?]*)(.*)$/s.exec(hash)!;
  return { page, params: new URLSearchParams(query) };
}
