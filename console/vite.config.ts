// Builds the lab and the console. The server embeds dist/ and serves it below /lab/, and
// console.html at /console/.
import { readFileSync } from "node:fs";
import { svelte } from "@sveltejs/vite-plugin-svelte";
import { defineConfig, type Plugin } from "vite";

// The server for /lab/api and /v3 during development: `tenet`, or `tenet lab`.
const server = process.env.TENET ?? "http://127.0.0.1:2379";

/** Adds the license of the font, which must be distributed with it. */
function fontLicence(): Plugin {
  return {
    name: "font-licence",
    generateBundle() {
      const source = readFileSync("node_modules/@fontsource-variable/atkinson-hyperlegible-next/LICENSE");
      this.emitFile({ type: "asset", fileName: "assets/font-licence.txt", source });
    },
  };
}

/** Has Chromium compile chunks while they load, instead of function by function on the main thread. */
function compileEagerly(names: string[]): Plugin {
  return {
    name: "compile-eagerly",
    generateBundle: {
      // The hint must be the first line, and Vite writes code above a banner.
      order: "post",
      handler(_, bundle) {
        for (const file of Object.values(bundle))
          if (file.type === "chunk" && names.includes(file.name))
            file.code = `//# allFunctionsCalledOnLoad\n${file.code}`;
      },
    },
  };
}

export default defineConfig({
  base: "/lab/",
  plugins: [svelte(), fontLicence(), compileEagerly(["shared", "console", "application"])],
  // Inlining is off, since the content security policy allows only files of this origin.
  build: {
    target: "es2022",
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    rolldownOptions: {
      input: ["index.html", "console.html"],
      output: {
        // By default each module that two pages share is a file of its own: 40 requests for the start page.
        codeSplitting: {
          groups: [
            { name: "shared", test: /node_modules.svelte|src.design./, tags: ["$initial"] },
            // A group takes along what its modules import, unless an earlier group has it.
            { name: "console", test: /console\.html$/ },
            { name: "application", test: /opening.application/ },
          ],
        },
      },
    },
  },
  // The short form would rewrite the Host header, and the server would see a foreign origin.
  server: { proxy: { "/lab/api": { target: server }, "/v3": { target: server, ws: true } } },
});
