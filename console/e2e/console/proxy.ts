// Serves a folder that `vite build` has written as a member would, and passes all else on to one.
// Unlike `replacePages`, it leaves the browser's network and cache at work, so pages can be timed.

import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join } from "node:path";
import { gzipSync } from "node:zlib";

const POLICY = "content-security-policy";
const TYPES: Record<string, string> = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css" };

/** Returns the URL of the proxy, which ends with this process. */
export async function startProxy(folder: string, member: string): Promise<string> {
  const policy = (await fetch(`${member}/console/`)).headers.get(POLICY)!;
  const read = (name: string, caching: string) => {
    const body = gzipSync(readFileSync(join(folder, name)));
    const headers = {
      "content-type": TYPES[extname(name)] ?? "text/plain",
      "content-encoding": "gzip",
      "content-length": body.length,
      "cache-control": caching,
      [POLICY]: policy,
    };
    return { body, headers };
  };
  const files = new Map([["/console/", read("console.html", "no-cache")]]);
  for (const name of readdirSync(join(folder, "assets")))
    files.set(`/lab/assets/${name}`, read(`assets/${name}`, "max-age=31536000, immutable"));

  const server = createServer((asked, answer) => {
    const { url: path, method, headers } = asked;
    const file = files.get(path!);
    if (file) return void answer.writeHead(200, file.headers).end(file.body);
    const passed = request(member, { path, method, headers }, (response) =>
      response.pipe(answer.writeHead(response.statusCode!, response.headers)),
    );
    asked.pipe(passed).on("error", () => answer.destroy());
    answer.on("close", () => answer.writableEnded || passed.destroy());
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
