// The settings in the browser's storage. This is all that the console keeps there.

const STORED = "tenet-console";
const DEFAULTS = { theme: "system", largePrint: false, shortcuts: true };

type Settings = typeof DEFAULTS;

export function storedSettings(): Settings {
  try {
    return { ...DEFAULTS, ...JSON.parse(localStorage.getItem(STORED) ?? "{}") };
  } catch {
    return DEFAULTS;
  }
}

export function store(settings: Settings) {
  try {
    localStorage.setItem(STORED, JSON.stringify(settings));
  } catch {
    // Without storage they last as long as the page.
  }
}

export function applyLook({ theme, largePrint }: Settings) {
  Object.assign(document.documentElement.dataset, { theme, print: largePrint ? "large" : "normal" });
}
