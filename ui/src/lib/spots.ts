import { entry } from "./router";

/**
 * The user's position in a list: the scroll offset, the focused row, and that row's distance from
 * the top in pixels.
 */
export interface Spot { top: number; row: number | string | null; offset: number }

const name = "spots";
const most = 100;

function stored(): [string, Spot][] {
  try {
    return [...(JSON.parse(sessionStorage.getItem(name) ?? "[]") as [string, Spot][])];
  } catch {
    return [];
  }
}

const spots = new Map(stored());

// The history survives a reload or a visit to another site, so these positions must too.
addEventListener("pagehide", () => {
  try {
    sessionStorage.setItem(name, JSON.stringify([...spots].slice(-most)));
  } catch { /* full or forbidden */ }
});

/** The saved position in a list for the current history entry. */
export const spotOf = (list: string): Spot | undefined => spots.get(`${entry()} ${list}`);

/** Saves the position in a list, to be restored when the user navigates back. */
export function keepSpot(list: string, spot: Spot): void {
  spots.set(`${entry()} ${list}`, spot);
}
