import { computed, signal } from "@preact/signals";
import { theme } from "../app/look";

/** How many colours there are; after them lines are dashed. */
export const colors = 8;

/** The place of the last color, which is gray. */
export const gray = colors - 1;

/** Places from here on are percentages on a gradient from blue through magenta to orange. */
const rampStart = 1000;

/** Returns the place of the gradient's color at a share between 0 and 1. */
export const onRamp = (share: number): number => rampStart + Math.round(100 * share);

const dashes = [[], [7, 4], [2, 3], [10, 3, 2, 3]];

/** The dashes of the line at this place, in pixels. */
export function dash(place: number): number[] {
  return place >= rampStart ? [] : dashes[Math.floor(place / colors) % dashes.length]!;
}

/** The name of a place's colour, for styles. */
export function colorName(place: number): string {
  const at = place - rampStart;
  if (at < 0) return `var(--line-${place % colors})`;
  return `color-mix(in oklab, var(--line-3), var(--line-${at < 50 ? 0 : 1}) ${2 * Math.abs(at - 50)}%)`;
}

const dark = matchMedia("(prefers-color-scheme: dark)");
const system = signal(dark.matches);
dark.addEventListener("change", () => (system.value = dark.matches));

/** Changes when colours do; what is drawn on a canvas must be drawn again then. */
export const looks = computed(() => (theme.value === "system" ? (system.value ? "dark" : "light") : theme.value));

/**
 * The colours of these names as a canvas understands them. A canvas takes no variables and no light-dark(), and draws black
 * where it is given them, so an element is asked what they come to.
 */
export function resolve(inside: Element, names: readonly string[]): string[] {
  const probe = document.createElement("i");
  probe.hidden = true;
  inside.append(probe);
  const found = names.map((name) => {
    probe.style.color = name;
    return getComputedStyle(probe).color;
  });
  probe.remove();
  return found;
}

/** A resolved colour with less of it. */
export function faint(color: string, share: number): string {
  const parts = /rgba?\(([^)]+)\)/.exec(color)?.[1]?.split(/[\s,/]+/);
  return parts ? `rgba(${parts.slice(0, 3).join(",")},${share})` : color;
}
