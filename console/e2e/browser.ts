// What the tests of all pages share: the browsers, the faults of a page, and its audit by axe.
//
// TENET is the path of the server's binary, and CHROMIUM and FIREFOX are those of the browsers.

import axe from "axe-core";
import { chromium, type Browser, type BrowserContext, type Page } from "playwright-core";
// Playwright 1.65 and later send `emulation.setMediaFeaturesOverride`, which Firefox ESR 153 rejects.
import { firefox } from "playwright-for-esr";

export const TENET = process.env.TENET ?? "../target/ci/tenet";

const DISABLED_FEATURES = [
  // The popups of the address bar cost more CPU for each window than most tests do.
  "WebUIOmniboxPopup,WebUIOmniboxAimPopup",
  // This list replaces Playwright's, which keeps navigation predictable and the browser off the network.
  "AvoidUnnecessaryBeforeUnloadCheckSync,DestroyProfileOnBrowserClose,PaintHolding",
  "HttpsUpgrades,HttpsFirstBalancedModeAutoEnable,LensOverlay,MediaRouter,OptimizationHints",
  "NetworkTimeServiceQuerying,AimEnabled,PreconnectToSearch",
];

export function launch(): Promise<Browser> {
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
    args: ["--no-sandbox", `--disable-features=${DISABLED_FEATURES}`],
  });
}

/** Starts a stock Firefox, which is driven through WebDriver BiDi. Without `profile` it gets a new one. */
export async function launchFirefox(profile = ""): Promise<BrowserContext> {
  const context = await firefox.launchPersistentContext(profile, {
    channel: "moz-firefox",
    executablePath: process.env.FIREFOX ?? "/usr/bin/firefox-esr",
    firefoxUserPrefs: {
      "security.default_personal_cert": "Select Automatically",
      // Without names and proxies, its own services stay off the network.
      "network.dns.disabled": true,
      "network.proxy.type": 0,
    },
    viewport: { width: 1366, height: 650 },
  });
  return context as unknown as BrowserContext;
}

/** A list that collects the errors of a page, and its requests to other origins than that of `url`. */
export function faultsOf(page: Page, url: string): string[] {
  const faults: string[] = [];
  const { origin } = new URL(url);
  page.on("pageerror", (error) => faults.push(String(error)));
  page.on(
    "console",
    (message) => message.type() === "error" && faults.push(`${message.text()} at ${message.location().url}`),
  );
  page.on("request", (request) => new URL(request.url()).origin !== origin && faults.push(request.url()));
  return faults;
}

/** All that axe finds, each beginning with its impact. */
export async function audit(page: Page): Promise<string[]> {
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(axe.source);
  return page.evaluate(async () => {
    const loaded = (globalThis as unknown as { axe: typeof axe }).axe;
    const run = async () => (await loaded.run({ resultTypes: ["violations"] })).violations;
    // A live page may replace an element while axe looks at it. A real fault is found again.
    const violations = (await run()).length ? await run() : [];
    return violations.map(
      ({ impact, id, nodes }) =>
        `${impact} ${id}: ${nodes.map(({ html }) => html.slice(0, 150)).join(" | ")}`,
    );
  });
}
