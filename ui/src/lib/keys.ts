import { signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Text } from "../i18n/i18n";
import { kept } from "./keep";

/** One shortcut: what is listed in the help is what works, since both come from here. */
export interface Shortcut {
  /** Keys as e.key names them; two after one another with a space ("g q"), together with "Ctrl+", "Alt+" or, for arrows, "Shift+" in front. */
  keys: string;
  text: Text;
  run: (e: KeyboardEvent) => void;
}

/** Whether single keys do anything; people who speak to their computer turn them off. */
export const singleKeys = kept("single-keys", true);

const layers = signal<readonly (readonly Shortcut[])[]>([]);

/** All that works now, the newest first. */
export function shortcuts(): Shortcut[] {
  const seen = new Set<string>();
  return layers.value.toReversed().flat().filter((s) => !seen.has(s.keys) && seen.add(s.keys));
}

/** Adds shortcuts while a component is shown; a later component wins over an earlier one. */
export function useKeys(list: readonly Shortcut[]): void {
  const newest = useRef(list);
  newest.current = list;
  const names = list.map((s) => s.keys).join("\n");
  useLayoutEffect(() => { // what is seen can be pressed
    const layer = newest.current.map((s, i) => ({ ...s, run: (e: KeyboardEvent) => newest.current[i]!.run(e) }));
    layers.value = [...layers.value, layer];
    return () => {
      layers.value = layers.value.filter((l) => l !== layer);
    };
  }, [names]);
}

/** With a Korean layout the key J says "ㅓ": what is printed on the key counts. */
function keyOf(e: KeyboardEvent): string {
  return /^[\x20-\x7e]$/.test(e.key) || e.key.length > 1 ? e.key : e.code.replace(/^(Key|Digit)/, "").toLowerCase();
}

/** Says whether an event belongs to a field that takes text. */
export function typing(e: Event): boolean {
  const at = e.target as HTMLElement;
  return at.isContentEditable || (at instanceof HTMLInputElement && !["checkbox", "radio", "button"].includes(at.type))
    || at instanceof HTMLTextAreaElement || at instanceof HTMLSelectElement;
}

/** Hands keys to the shortcuts; called once. Nothing happens while text is composed, as Hangul always is. */
export function listenKeys(): void {
  let first = "";
  let until = 0;
  addEventListener("keydown", (e) => {
    if (e.isComposing || e.keyCode === 229 || e.defaultPrevented || ["Shift", "Control", "Alt", "Meta"].includes(e.key)) return;
    const held = e.ctrlKey || e.metaKey ? "Ctrl+" : e.altKey ? "Alt+" : "";
    const key = held + keyOf(e);
    if (typing(e) && key !== "Ctrl+Enter" && key !== "Ctrl+k") return; // fields have their own Ctrl+Z
    if (!held && !singleKeys.value && !(e.key.length > 1 && (e.target as Element).closest(".table"))) return; // arrows and Enter are no letters
    if ((!held || key === "Ctrl+a") && document.querySelector("dialog[open], .menu:popover-open")) return;
    const all = shortcuts();
    const named = (keys: string) => all.find((s) => s.keys === keys);
    const found = (first && e.timeStamp < until && named(`${first} ${key}`)) || (e.shiftKey && named(`Shift+${key}`)) || named(key);
    first = all.some((s) => s.keys.startsWith(`${key} `)) ? key : "";
    until = e.timeStamp + 1500;
    // Enter and Space belong to the button or link that has the focus.
    if (!found || (!held && (key === "Enter" || key === " ") && (e.target as Element).closest("a, button, summary"))) return;
    e.preventDefault();
    found.run(e);
  });
}
