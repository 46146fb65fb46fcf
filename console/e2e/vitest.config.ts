// Configures the tests that need a real browser and server (see lab.ts and console/harness.ts).
import { defineConfig } from "vitest/config";

// The scripts for pictures and figures set ONLY to their own file.
const only = process.env.ONLY;

export default defineConfig({
  test: {
    // Files run one after the other, since they share one browser, one server and two processors.
    fileParallelism: false,
    // These only end a test that hangs. Beside other stages of CI a test takes ten times as long.
    testTimeout: 240_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
    projects: [
      {
        extends: true,
        test: { name: "lab", include: [only ?? "e2e/*.test.ts"], exclude: ["e2e/console/**"] },
      },
      {
        extends: true,
        test: {
          name: "console",
          include: [only ?? "e2e/console/*.test.ts"],
          exclude: ["e2e/*.ts"],
          globalSetup: "e2e/console/setup.ts",
        },
      },
    ],
  },
});
