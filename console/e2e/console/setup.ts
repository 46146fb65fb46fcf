// Starts and fills the cluster that all tests of the console share.
//
// STORE is a folder that keeps its data, so that only the first run fills it. That is for the figures:
// tests change the data.

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { Api } from "./api.ts";
import { Cluster, freeUrls, startMembers } from "./cluster.ts";
import { addUsers, BULK_KEYS, fill } from "./data.ts";

declare module "vitest" {
  interface ProvidedContext {
    url: string;
  }
}

export default async function setup(project: TestProject) {
  const cluster = new Cluster(process.env.STORE);
  // It is written last, and has the peer URLs, which are part of the members' data.
  const filled = join(cluster.folder, `filled-${BULK_KEYS}.json`);
  if (existsSync(filled)) await startMembers(cluster, JSON.parse(readFileSync(filled, "utf8")));
  else writeFileSync(filled, JSON.stringify(await create(cluster)));
  project.provide("url", cluster.url);
  return () => cluster.end();
}

/** Starts three new members and fills them. Returns their peer URLs. */
async function create(cluster: Cluster): Promise<string[]> {
  mkdirSync(cluster.folder, { recursive: true });
  if (readdirSync(cluster.folder).length)
    throw new Error(`${cluster.folder} was not filled with KEYS=${BULK_KEYS}. Give STORE an empty folder.`);
  const peers = await freeUrls(3);
  await startMembers(cluster, peers);
  const api = new Api(cluster.url);
  await fill(api, BULK_KEYS);
  await addUsers(api);
  await cluster.ready();
  return peers;
}
