// The data and the users of the shared cluster.

import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import { prefixRange } from "../../src/console/api/bytes.ts";
import { chunks } from "../../src/console/time/plan.ts";
import { base64, eventually, passwordOf, type Api } from "./api.ts";
import { kubernetesObjects } from "./kubernetes.ts";

/** The number of keys under /bulk/. A smaller KEYS makes a run quick. */
export const BULK_KEYS = Number(process.env.KEYS ?? 1_000_000);
const KEYS_PER_BRANCH = 10_000;
const TXN_OPS = 128;
/** Nested transactions share TXN_OPS among their levels, so 64 of 64 puts each are the most. */
const NESTED_OPS = TXN_OPS / 2;
const WRITERS = 4;

const digits = (number: number, width: number) => String(number).padStart(width, "0");
export const bulkKey = (index: number) =>
  `/bulk/${digits(Math.floor(index / KEYS_PER_BRANCH), 3)}/${digits(index, 7)}`;
const bulkPut = (index: number) => ({
  request_put: { key: btoa(bulkKey(index)), value: btoa(`value ${index}`) },
});

export async function fill(api: Api, keys: number) {
  let next = 0;
  const write = async () => {
    while (next < keys) {
      const puts = Array.from({ length: Math.min(NESTED_OPS ** 2, keys - next) }, () => bulkPut(next++));
      const success = chunks(puts, NESTED_OPS).map((success) => ({ request_txn: { success } }));
      await eventually(() => api.call("kv/txn", { success }));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  for (const objects = kubernetesObjects(); objects.length;) await api.putAll(objects.splice(0, TXN_OPS));
  for (const pool of [10, 25, 40]) {
    await api.put(
      "/app/config.json",
      JSON.stringify({ database: { host: "db.internal", port: 5432, pool }, debug: pool < 40 }),
    );
  }
  await api.putAll([
    [
      "/app/routes.yaml",
      "routes:\n  - path: /cart\n    service: cart\n  - path: /pay\n    service: checkout\n",
    ],
    ["/app/motd", "Maintenance on Sunday, 02:00 UTC"],
    ["/app/report.gz", gzipSync('{"orders":1284}')],
    ["/app/seed", Uint8Array.of(0, 1, 2, 0xfe, 0xff)],
  ]);
}

/** Adds root, alice who may change /app/, and bob who may read pods. Authentication stays off. */
export async function addUsers(api: Api) {
  for (const [user, role] of Object.entries({ root: "root", alice: "app", bob: "pods" })) {
    await api.call("auth/user/add", { name: user, password: passwordOf(user) });
    await api.call("auth/role/add", { name: role });
    await api.call("auth/user/grant", { user, role });
  }
  await api.call("auth/role/grant", {
    name: "app",
    perm: { permType: "READWRITE", ...prefixRange("/app/") },
  });
  await api.call("auth/role/grant", { name: "pods", perm: prefixRange("/registry/pods/") });
}

/** Asks for a lock, or with a value campaigns, and returns once the call is in the queue. */
export async function enqueue(api: Api, name: string, lease: string, value = "") {
  // The call of a waiter fails when its lease is revoked.
  void Promise.allSettled([
    api.call(value ? "election/campaign" : "lock/lock", { name: base64(name), lease, value: base64(value) }),
  ]);
  await eventually(async () => assert.equal(await api.get(`${name}/${BigInt(lease).toString(16)}`), value));
}
