// The tests' own client, with which they prepare data and check what a page has done.

import { setTimeout } from "node:timers/promises";
import type { Header, RangeResponse } from "../../src/console/api/messages.ts";

type Data = string | Uint8Array;

export const base64 = (data: Data) => Buffer.from(data).toString("base64");
export const passwordOf = (user: string) => `${user}-password`;

/** Repeats an action until it no longer throws. */
export async function eventually<T>(action: () => Promise<T>): Promise<T> {
  for (const deadline = Date.now() + 90_000; ; await setTimeout(100)) {
    try {
      return await action();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

export class Api {
  readonly url: string;
  token = "";

  constructor(url: string) {
    this.url = url;
  }

  async call<Response = { header: Header }>(path: string, request: object = {}): Promise<Response> {
    const headers = this.token ? { authorization: this.token } : {};
    const response = await fetch(`${this.url}/v3/${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(request),
    });
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as Response;
  }

  /** Returns the revision of the put. */
  async put(key: Data, value: Data, lease = "0"): Promise<string> {
    return (await this.call("kv/put", { key: base64(key), value: base64(value), lease })).header.revision;
  }

  /** Puts all in one transaction. */
  async putAll(pairs: [Data, Data][]) {
    const success = pairs.map(([key, value]) => ({
      request_put: { key: base64(key), value: base64(value) },
    }));
    await this.call("kv/txn", { success });
  }

  async get(key: Data): Promise<string | undefined> {
    const found = (await this.call<RangeResponse>("kv/range", { key: base64(key) })).kvs?.[0];
    return found && Buffer.from(found.value ?? "", "base64").toString();
  }

  /** Returns the id of a new lease. */
  async grant(seconds: number): Promise<string> {
    return (await this.call<{ ID: string }>("lease/grant", { TTL: seconds })).ID;
  }

  async logIn(name: string) {
    this.token = "";
    this.token = (
      await this.call<{ token: string }>("auth/authenticate", { name, password: passwordOf(name) })
    ).token;
  }
}
