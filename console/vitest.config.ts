import { mergeConfig } from "vite";
import { defineConfig } from "vitest/config";
import page from "./vite.config.ts";

export default mergeConfig(
  page,
  defineConfig({
    resolve: { conditions: ["browser"] },
    test: { include: ["src/**/*.test.ts"], environment: "happy-dom", testTimeout: 60_000 },
  }),
);
