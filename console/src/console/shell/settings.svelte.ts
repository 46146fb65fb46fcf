// How the page looks and reacts.

import { applyLook, store, storedSettings } from "./stored.ts";

export const THEMES = [
  { value: "system", text: "System" },
  { value: "light", text: "Light" },
  { value: "dark", text: "Dark" },
];

export const settings = $state(storedSettings());

/** Applies and stores the settings. */
export function applySettings() {
  applyLook(settings);
  store(settings);
}
