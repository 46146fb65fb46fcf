// How the page looks and reacts. This is all that the console keeps in the browser.

const STORED = "tenet-console";

export const THEMES = [
  { value: "system", text: "System" },
  { value: "light", text: "Light" },
  { value: "dark", text: "Dark" },
];

export const settings = $state({ theme: "system", largePrint: false, shortcuts: true });

try {
  Object.assign(settings, JSON.parse(localStorage.getItem(STORED) ?? "{}"));
} catch {
  // Without storage the defaults hold.
}

/** Applies and stores the settings. */
export function applySettings() {
  document.documentElement.dataset.theme = settings.theme;
  document.documentElement.dataset.print = settings.largePrint ? "large" : "normal";
  try {
    localStorage.setItem(STORED, JSON.stringify(settings));
  } catch {
    // Without storage they last as long as the page.
  }
}
