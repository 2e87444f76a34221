// The choice of light or dark. It is the only thing that the page stores.

import { select } from "./dom.js";

const STORED = "simurgh-theme";
const THEMES = Object.entries({ system: "System theme", light: "Light", dark: "Dark" });
const { dataset } = document.documentElement;

/** Null if the browser blocks site data. */
function storage() {
  try {
    return localStorage;
  } catch {
    return null;
  }
}

export function restoreTheme() {
  dataset.theme = storage()?.getItem(STORED) ?? "system";
}

/** @param {string} theme */
function choose(theme) {
  dataset.theme = theme;
  storage()?.setItem(STORED, theme);
}

export const themePicker = () => select("Theme", THEMES, choose, dataset.theme);
