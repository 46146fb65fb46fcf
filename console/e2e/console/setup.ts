// Starts and fills the cluster that all tests of the console share.

import type { TestProject } from "vitest/node";
import { Api } from "./api.ts";
import { startCluster } from "./cluster.ts";
import { addUsers, BULK_KEYS, fill } from "./data.ts";

declare module "vitest" {
  interface ProvidedContext {
    url: string;
  }
}

export default async function setup(project: TestProject) {
  const cluster = await startCluster(3);
  const api = new Api(cluster.url);
  await fill(api, BULK_KEYS);
  await addUsers(api);
  await cluster.ready();
  project.provide("url", cluster.url);
  return () => cluster.end();
}
