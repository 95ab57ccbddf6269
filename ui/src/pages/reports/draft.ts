import { keyOf } from "../../lib/drafts";
import { me } from "../../live/live";

/** The editable fields of a report. */
export interface Fields { title: string; text: string; project: string; shared: boolean }

/**
 * Unsaved changes. Each draft has its own localStorage entry, so that two tabs with different
 * reports do not overwrite each other.
 */
export interface Draft extends Fields {
  /** The report's ID, or a random string for a new report. */
  key: string;
  /** The revision that it is based on, or 0 for a new report. */
  base: Fields & { revision: number };
  /** The time of the last edit, in Unix milliseconds. */
  at: number;
}

const prefix = () => `${keyOf("report draft", me.value?.user ?? "")} `;

export function readDraft(key: string): Draft | null {
  try {
    const draft = JSON.parse(localStorage.getItem(prefix() + key) ?? "null") as Draft | null;
    return typeof draft?.text === "string" && draft.base ? draft : null;
  } catch {
    return null; // no storage, or invalid content
  }
}

/** Stores a draft and returns whether that succeeded. */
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

/** The current user's drafts in this browser, newest first. */
export function drafts(): Draft[] {
  try {
    const start = prefix();
    return Object.keys(localStorage).flatMap((name) => (name.startsWith(start) && readDraft(name.slice(start.length))) || []).sort((a, b) => b.at - a.at);
  } catch {
    return [];
  }
}

/** The URL at which a draft is edited. */
export const draftPath = (d: Draft): string => (d.base.revision ? `/reports/${d.key}/edit` : `/reports/new?draft=${d.key}`);

export const fieldsOf = ({ title, text, project, shared }: Fields): Fields => ({ title, text, project, shared });

export const changed = (d: Draft): boolean => JSON.stringify(fieldsOf(d)) !== JSON.stringify(fieldsOf(d.base));
