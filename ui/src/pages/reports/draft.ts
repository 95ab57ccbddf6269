import { me } from "../../live/live";

/** What people can change of a report. */
export interface Fields { title: string; text: string; project: string; shared: boolean }

/** Changes that are not saved yet. Each has an entry of its own in the browser's storage, so two tabs with two reports do not replace each other's. */
export interface Draft extends Fields {
  /** The number of the report, or a random word for a new one. */
  key: string;
  /** The revision that it was made from; 0 for a new report. */
  base: Fields & { revision: number };
  /** When it was last typed in, in milliseconds. */
  at: number;
}

const prefix = () => `report draft ${JSON.stringify(me.value?.user ?? "")} `;

export function readDraft(key: string): Draft | null {
  try {
    const draft = JSON.parse(localStorage.getItem(prefix() + key) ?? "null") as Draft | null;
    return typeof draft?.text === "string" && draft.base ? draft : null;
  } catch {
    return null; // no storage, or not our text
  }
}

/** Says whether the browser has stored it. */
export function keepDraft(draft: Draft): boolean {
  try {
    localStorage.setItem(prefix() + draft.key, JSON.stringify(draft));
    return true;
  } catch {
    return false;
  }
}

export function dropDraft(key: string): void {
  try {
    localStorage.removeItem(prefix() + key);
  } catch { /* without storage there is nothing to drop */ }
}

/** This person's drafts in this browser, the newest first. */
export function drafts(): Draft[] {
  try {
    const start = prefix();
    return Object.keys(localStorage).flatMap((name) => (name.startsWith(start) && readDraft(name.slice(start.length))) || []).sort((a, b) => b.at - a.at);
  } catch {
    return [];
  }
}

/** Where a draft is edited. */
export const draftPath = (d: Draft): string => (d.base.revision ? `/reports/${d.key}/edit` : `/reports/new?draft=${d.key}`);

export const fieldsOf = ({ title, text, project, shared }: Fields): Fields => ({ title, text, project, shared });

export const changed = (d: Draft): boolean => JSON.stringify(fieldsOf(d)) !== JSON.stringify(fieldsOf(d.base));
