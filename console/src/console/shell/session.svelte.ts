// Who uses the page, with which rights, and whether changes are allowed. A reload forgets all of it.

import {
  covering,
  EVERYTHING,
  prefixOf,
  toGrant,
  type Action,
  type Grant,
  type Permission,
} from "../access/rights.ts";
import { fromText, shellWord, type Bytes } from "../api/bytes.ts";
import { authenticate, onLoginNeeded, probe } from "../api/client.ts";

interface Caller {
  auth_enabled?: boolean;
  user?: string;
  is_root?: boolean;
  permissions?: Permission[];
  txn_ops_max?: string;
  request_bytes_max?: string;
}

class Session {
  writable = $state(false);
  needsLogin = $state(false);
  usesJwt = $state(false);
  #caller = $state.raw<Caller>({});
  /** Calls that wait for a token. */
  #waiters: (() => void)[] = [];

  /** Empty while authentication is off. */
  readonly user = $derived(this.#caller.user ?? "");
  readonly authEnabled = $derived(this.user !== "");
  readonly isRoot = $derived(this.#caller.is_root ?? false);
  readonly txnOpsMax = $derived(Number(this.#caller.txn_ops_max));
  readonly requestBytesMax = $derived(Number(this.#caller.request_bytes_max));
  readonly grants: Grant[] = $derived(
    this.isRoot ? [EVERYTHING] : (this.#caller.permissions ?? []).map(toGrant),
  );
  /** The prefix at which pages start: the first that the user may read. */
  readonly home: Bytes = $derived.by(() => {
    const prefixes = this.grants.filter(({ read }) => read).map(prefixOf);
    return prefixes.filter((prefix) => prefix !== null).sort()[0] ?? "";
  });

  constructor() {
    onLoginNeeded(() => {
      this.needsLogin = true;
      return new Promise((resolve) => this.#waiters.push(resolve));
    });
  }

  may(action: Action, key: Bytes, end: Bytes = ""): boolean {
    return covering(this.grants, action, key, end).length > 0;
  }

  async logIn(name: string, password: string) {
    this.usesJwt = await authenticate(name, password);
    await this.refresh();
    this.#resume();
  }

  #resume() {
    this.needsLogin = false;
    for (const resume of this.#waiters.splice(0)) resume();
  }

  /** Reads the rights anew. What depends on them runs again only if they have changed. */
  async refresh() {
    const answer = await probe<Caller>("overview/caller");
    const caller = { ...answer, header: undefined, users_without_password: undefined };
    const isAnonymous = caller.auth_enabled && !caller.user;
    if (!isAnonymous && JSON.stringify(caller) !== JSON.stringify(this.#caller)) this.#caller = caller;
    if (!caller.auth_enabled) this.#resume();
  }

  /** Loads the page anew, which ends the token and drops everything that was read with it. */
  logOut() {
    location.replace(location.pathname);
  }
}

export const session = new Session();

/** The line that runs a command of etcdctl against this member, as this user. */
export const etcdctl = (command: string) => `etcdctl ${connection()} ${command}`;

/** The same for a command of tenet. */
export const tenet = (command: string) => `tenet ${command} ${connection()}`;

function connection(): string {
  const user = session.user && ` --user=${shellWord(fromText(session.user))}`;
  return `--endpoints=${shellWord(location.origin)}${user}`;
}
