import { signal } from "@preact/signals";
import { retag } from "../../actions/change";
import type { Error as Problem, Experiment } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { keyOf, ownerLeft } from "../../lib/drafts";
import { Refused } from "../../lib/http";
import { track } from "../../pending";
import { toast } from "../../parts/toast";

/** Tags and notes as they appear in their input fields. */
export interface Words { tags: string; notes: string }

/**
 * Milliseconds from the last keystroke to saving, and between retries while the cluster is
 * unreachable.
 */
const pause = { typing: 700, retry: 3000 };

export const wordsOf = (e: Pick<Experiment, "tags" | "notes">): Words => ({ tags: (e.tags ?? []).join(", "), notes: e.notes });
export const tagsOf = (text: string) => [...new Set(text.normalize().split(",").map((x) => x.trim()).filter(Boolean))];

/**
 * Unsaved tags and notes of an experiment. They are stored in the browser until the cluster has
 * them, so they survive leaving the page or losing the connection. Tags are sent as differences;
 * notes overwrite only the version that the user has seen.
 */
export class Draft {
  /**
   * The typed values and the stored values when editing started, or null if there is nothing to
   * save.
   */
  readonly edit = signal<{ typed: Words; base: Words } | null>(null);
  /**
   * The last saved values and their log index. The fields show them until the page has received
   * that entry.
   */
  readonly last = signal<{ words: Words; index: number } | null>(null);
  readonly error = signal<unknown>(null);
  /** The notes that another user has written in the meantime, or null if there is no conflict. */
  readonly theirs = signal<string | null>(null);
  /** Whether its page is open. If not, errors are shown in a toast. */
  shown = true;
  #timer = 0;
  #busy = false;
  #etag = "";
  #seen: string | null = null; // the notes that match #etag
  #sent: string | null = null; // sent notes whose response may be lost; not a conflict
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

  /** Resolves a conflict with these notes. */
  resolve(notes: string): void {
    const { typed, base } = this.edit.peek()!;
    this.#keep({ typed: { ...typed, notes }, base: { ...base, notes: this.theirs.peek()! } });
    this.theirs.value = null;
    void this.save();
  }

  /** Fetches the current ETag, so that a closing page can save with one request. */
  prepare(): void {
    if (!this.edit.peek()) this.#read().catch(() => {});
  }

  /**
   * Makes a last attempt to save. If it fails, the text is still in the browser and is saved on the
   * next visit.
   */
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
    const answer = await checked(await track("notes", fetch(`/api/queue/${this.id}`)));
    const stored = (await track("notes", answer.json())) as Experiment;
    [this.#etag, this.#seen] = [answer.headers.get("ETag") ?? "", stored.notes];
    return stored;
  }

  async #patch(typed: Words, base: Words): Promise<void> {
    const tags = retag(tagsOf(base.tags), tagsOf(typed.tags));
    const notes = typed.notes !== base.notes;
    if (!notes && tags.add_tags.length + tags.remove_tags.length === 0) return;
    if (notes) this.#sent = typed.notes;
    const answer = await checked(await track("notes", fetch(`/api/queue/${this.id}`, {
      method: "PATCH", keepalive: true, headers: { "Content-Type": "application/json", "If-Match": this.#etag }, body: JSON.stringify({ ...(notes && { notes: typed.notes }), ...tags }),
    })));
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

/**
 * A user's draft for an experiment. The submission time distinguishes it from an experiment with
 * the same ID in an earlier cluster.
 */
export function draftOf(user: string, e: Pick<Experiment, "id" | "created_at">): Draft {
  const key = `${keyOf("notes", user)} ${e.id} ${e.created_at}`;
  if (!drafts.has(key)) drafts.set(key, new Draft(e.id, key));
  return drafts.get(key)!;
}

// After a change of user, the cookie would save the text in the other one's name.
addEventListener("pagehide", () => ownerLeft() || drafts.forEach((d) => d.leave()));
