// A cluster of real members, m1 to mN, on free ports of this machine.

import { spawn, type ChildProcess } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { TENET } from "../browser.ts";
import { Api, base64, eventually } from "./api.ts";

/** A busy machine must neither cause elections nor let tokens expire. */
const FLAGS = ["--election-timeout=4000", "--bcrypt-cost=4", "--auth-token-ttl=3600", "--log-level=fatal"];

interface Member {
  url: string;
  flags: string[];
  process: ChildProcess;
}

export class Cluster {
  readonly folder: string;
  #isKept: boolean;
  #members = new Map<string, Member>();

  /** With `kept`, the data is in that folder and outlasts the cluster. */
  constructor(kept?: string) {
    this.folder = kept || mkdtempSync(join(tmpdir(), "tenet-console-"));
    this.#isKept = Boolean(kept);
  }

  /** The client URL of m1. */
  get url(): string {
    return this.#members.get("m1")!.url;
  }

  /** Starts a member. Its flags make it serve clients at `url`. */
  add(name: string, url: string, own: string[]) {
    const flags = [...FLAGS, ...own];
    this.#members.set(name, { url, flags, process: this.#spawn(flags) });
  }

  async kill(name: string) {
    const { process } = this.#members.get(name)!;
    if (process.kill("SIGKILL")) await once(process, "exit");
  }

  /** Stops a member without closing its connections, until the returned function is called. */
  freeze(name: string): () => void {
    const { process } = this.#members.get(name)!;
    process.kill("SIGSTOP");
    return () => void process.kill("SIGCONT");
  }

  restart(name: string) {
    const member = this.#members.get(name)!;
    member.process = this.#spawn(member.flags);
  }

  /** Waits until each member serves linearizable reads. */
  async ready() {
    for (const { url } of this.#members.values()) {
      await eventually(() => new Api(url).call("kv/range", { key: base64("ready") }));
    }
  }

  async end() {
    await Promise.all([...this.#members.keys()].map((name) => this.kill(name)));
    if (!this.#isKept) rmSync(this.folder, { recursive: true });
  }

  #spawn(flags: string[]): ChildProcess {
    const child = spawn(resolve(TENET), flags, { cwd: this.folder, stdio: ["ignore", "ignore", "inherit"] });
    const kill = () => child.kill("SIGKILL");
    process.on("exit", kill);
    return child.on("exit", () => process.off("exit", kill));
  }
}

export async function startCluster(size: number, flags: string[] = []): Promise<Cluster> {
  return startMembers(new Cluster(), await freeUrls(size), flags);
}

/** Starts a member for each peer URL. */
export async function startMembers(cluster: Cluster, peers: string[], flags: string[] = []) {
  const initial = `--initial-cluster=${peers.map((url, index) => `m${index + 1}=${url}`)}`;
  for (const [index, url] of peers.entries()) {
    const name = `m${index + 1}`;
    const client = await freeUrl();
    cluster.add(name, client, [
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--name=${name}`,
      `--listen-peer-urls=${url}`,
      `--initial-advertise-peer-urls=${url}`,
      initial,
      ...flags,
    ]);
  }
  await cluster.ready();
  return cluster;
}

// Above the ports that browsers refuse, and below those that the kernel gives to connections.
let nextPort = randomInt(11_000, 32_000);

export function freeUrl(): Promise<string> {
  return eventually(async () => {
    const port = nextPort++;
    const server = createServer().listen(port, "127.0.0.1");
    await once(server, "listening");
    await once(server.close(), "close");
    return `http://127.0.0.1:${port}`;
  });
}

export const freeUrls = (length: number) => Promise.all(Array.from({ length }, freeUrl));
