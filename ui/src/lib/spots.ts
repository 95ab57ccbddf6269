import { entry } from "./router";

/** Where somebody was in a list: how far it was scrolled, and which row had the focus at how many pixels from the top. */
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

// A reload, or a visit to another site, keeps the history and so must keep these.
addEventListener("pagehide", () => {
  try {
    sessionStorage.setItem(name, JSON.stringify([...spots].slice(-most)));
  } catch { /* full or forbidden */ }
});

/** Where somebody left a list at this entry of the browser's history. */
export const spotOf = (list: string): Spot | undefined => spots.get(`${entry()} ${list}`);

/** Notes where somebody is in a list, for when Back leads here again. */
export function keepSpot(list: string, spot: Spot): void {
  spots.set(`${entry()} ${list}`, spot);
}
