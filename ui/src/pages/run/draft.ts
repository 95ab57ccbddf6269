import { signal } from "@preact/signals";
import { retag } from "../../actions/change";
import type { Error as Problem, Experiment } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { Refused } from "../../lib/http";
import { toast } from "../../parts/toast";

/** Tags and notes as they stand in their fields. */
export interface Words { tags: string; notes: string }

/** Milliseconds from the last key to saving, and between tries while the cluster does not answer. */
const pause = { typing: 700, retry: 3000 };

export const wordsOf = (e: Pick<Experiment, "tags" | "notes">): Words => ({ tags: (e.tags ?? []).join(", "), notes: e.notes });
export const tagsOf = (text: string) => [...new Set(text.normalize().split(",").map((x) => x.trim()).filter(Boolean))];

/**
 * What somebody has typed about an experiment, until the cluster has it. It is kept in the browser meanwhile, so that neither leaving the
 * page nor a lost connection loses it. Tags are sent as differences; notes only over the text that the writer has seen.
 */
export class Draft {
  /** What was typed, and what was stored when the typing began; null while there is nothing to save. */
  readonly edit = signal<{ typed: Words; base: Words } | null>(null);
  /** What was saved last, and by which entry of the log. The fields show it until the page has heard of that entry. */
  readonly last = signal<{ words: Words; index: number } | null>(null);
  readonly error = signal<unknown>(null);
  /** The notes that somebody else has written meanwhile; null without a conflict. */
  readonly theirs = signal<string | null>(null);
  /** Whether its page is open; else trouble is told in a notice. */
  shown = true;
  #timer = 0;
  #busy = false;
  #etag = "";
  #seen: string | null = null; // the notes that belong to #etag
  #sent: string | null = null; // notes whose answer may have been lost; meeting them again is no conflict
  #index = 0;

  constructor(readonly id: number, readonly key: string) {
    try {
      const kept = JSON.parse(localStorage.getItem(key) ?? "null") as { typed: Words; base: Words } | null;
      if (typeof kept?.typed.notes === "string" && typeof kept.base.tags === "string") this.edit.value = kept;
    } catch { /* not ours, or no storage */ }
  }

  type(typed: Words, stored: Words): void {
    this.#keep({ typed, base: this.edit.peek()?.base ?? stored });
    this.#later(pause.typing);
  }

  /** Ends a conflict with these notes. */
  resolve(notes: string): void {
    const { typed, base } = this.edit.peek()!;
    this.#keep({ typed: { ...typed, notes }, base: { ...base, notes: this.theirs.peek()! } });
    this.theirs.value = null;
    void this.save();
  }

  /** Learns the present ETag, so that a page that is being closed can save with one request. */
  prepare(): void {
    if (!this.edit.peek()) this.#read().catch(() => {});
  }

  /** The last chance to save. Should it fail, the text is still in the browser and is saved at the next visit. */
  leave(): void {
    const edit = this.edit.peek();
    if (edit && this.#etag && this.#seen === edit.base.notes) this.#patch(edit.typed, edit.base).catch(() => {});
  }

  async save(): Promise<void> {
    clearTimeout(this.#timer);
    if (this.#busy) return;
    this.#busy = true;
    try {
      while (this.edit.peek() && this.theirs.peek() === null) await this.#saveOnce();
      this.error.value = null;
    } catch (e) {
      this.error.value = e;
      if (!(e instanceof Refused) || e.status >= 500 || e.status === 412) this.#later(pause.retry);
      else this.#tell();
    } finally {
      this.#busy = false;
    }
  }

  async #saveOnce(): Promise<void> {
    const stored = await this.#read();
    const { typed, base } = this.edit.peek()!;
    if (typed.notes !== base.notes && stored.notes !== base.notes && stored.notes !== typed.notes && stored.notes !== this.#sent) {
      this.theirs.value = stored.notes;
      return this.#tell();
    }
    await this.#patch(typed, base);
    const now = this.edit.peek()!.typed;
    this.last.value = { words: typed, index: this.#index };
    this.#keep(now === typed ? null : { typed: now, base: typed });
  }

  async #read(): Promise<Experiment> {
    const answer = await checked(await fetch(`/api/queue/${this.id}`));
    const stored = (await answer.json()) as Experiment;
    [this.#etag, this.#seen] = [answer.headers.get("ETag") ?? "", stored.notes];
    return stored;
  }

  async #patch(typed: Words, base: Words): Promise<void> {
    const tags = retag(tagsOf(base.tags), tagsOf(typed.tags));
    const notes = typed.notes !== base.notes;
    if (!notes && tags.add_tags.length + tags.remove_tags.length === 0) return;
    if (notes) this.#sent = typed.notes;
    const answer = await checked(await fetch(`/api/queue/${this.id}`, {
      method: "PATCH", keepalive: true, headers: { "Content-Type": "application/json", "If-Match": this.#etag }, body: JSON.stringify({ ...(notes && { notes: typed.notes }), ...tags }),
    }));
    this.#etag = answer.headers.get("ETag") ?? "";
    this.#index = Number(answer.headers.get("X-Cvlab-Index"));
    if (notes) this.#seen = typed.notes;
  }

  #later(wait: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.save(), wait);
  }

  #tell(): void {
    if (!this.shown) toast(t("run.notes.unsaved", { id: this.id }), { wrong: true, lasts: 30, link: { text: t("open"), href: `/runs/${this.id}` } });
  }

  #keep(edit: { typed: Words; base: Words } | null): void {
    this.edit.value = edit;
    try {
      if (edit) localStorage.setItem(this.key, JSON.stringify(edit));
      else localStorage.removeItem(this.key);
    } catch { /* full or forbidden: saving still works */ }
  }
}

async function checked(answer: Response): Promise<Response> {
  if (answer.ok) return answer;
  throw new Refused(answer.status, (await answer.json().catch(() => ({ title: answer.statusText, status: answer.status }))) as Problem);
}

const drafts = new Map<string, Draft>();

/** The draft of a person for an experiment. The time of submission tells it from one of the same number in an earlier cluster. */
export function draftOf(user: string, e: Pick<Experiment, "id" | "created_at">): Draft {
  const key = `notes ${user} ${e.id} ${e.created_at}`;
  if (!drafts.has(key)) drafts.set(key, new Draft(e.id, key));
  return drafts.get(key)!;
}

addEventListener("pagehide", () => drafts.forEach((d) => d.leave()));
