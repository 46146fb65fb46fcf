// Reads and writes the link in the page's address, without overwriting one that the user has entered.

export class Address {
  /** The link that the page has last read or written. */
  #known = "";

  /** Whether the address has a link that the page has not read yet. */
  get isNew(): boolean {
    return location.hash !== this.#known;
  }

  read(): string {
    return (this.#known = location.hash);
  }

  /** Browsers ignore or reject frequent changes, so this must be repeated now and then. */
  write(link: string) {
    if (this.isNew || link === this.#known) return;
    try {
      history.replaceState(null, "", link);
    } catch (error) {
      if (!(error instanceof DOMException)) throw error;
    }
    this.read();
  }
}
