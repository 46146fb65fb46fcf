// The entry point of the console's page, and the only file that its first keys wait for. It reads and
// draws them, and then loads the application. What it imports must do without Svelte.
//
// The console is a client like any other: it calls its own member with JSON and WebSockets, and has
// the rights of its user. `api/` is that client, `shell/` has the routes, the log-in and the
// commands, `ui/` the shared components, and `../design/` what the console shares with the lab. A
// folder with pages lists them in its `pages.ts`, so that a page can be loaded on first use.

import font from "@fontsource-variable/atkinson-hyperlegible-next/files/atkinson-hyperlegible-next-latin-wght-normal.woff2";
import { callAhead, dropCallsAhead } from "./api/client.ts";
import { SKETCH_WAIT_MS } from "./limits.ts";
import { Sketch } from "./opening/sketch.ts";
import { applyLook, storedSettings } from "./shell/stored.ts";

async function open(page: HTMLElement) {
  const sketch = new Sketch(page);
  const drawn = sketch.draw();
  applyLook(storedSettings());
  await Promise.race([drawn, new Promise((done) => setTimeout(done, SKETCH_WAIT_MS))]);
  const [application] = await Promise.allSettled([
    import("./opening/application.ts"),
    callAhead("maintenance/status"),
    callAhead("overview/caller"),
    preloadFont(),
  ]);
  // With the responses at hand, the application has its rows before the next frame.
  sketch.erase();
  if (application.status === "fulfilled") application.value.start(page);
  else
    page.append("The console could not be loaded: the member is down, or was upgraded. Reload once it runs.");
  setTimeout(dropCallsAhead);
}

function preloadFont() {
  const link = { rel: "preload", as: "font", crossOrigin: "", href: font };
  document.head.append(Object.assign(document.createElement("link"), link));
}

void open(document.getElementById("page")!);
