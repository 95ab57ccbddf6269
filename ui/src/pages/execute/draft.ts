import type { AddRequest, CloneRequest, Draft as Stored } from "../../api.gen";
import type { priorities } from "../../actions/experiments";
import { t } from "../../i18n/i18n";
import { get } from "../../lib/http";
import { kept } from "../../lib/keep";
import { toast } from "../../parts/toast";

/** The experiment that a draft was cloned from, with what comes along from it and is not in the text. */
export interface Origin extends Omit<Stored, "config" | "name"> {
  id: number;
  whole: boolean;
  /** The values that the link has changed, as KEY=VALUE. */
  sets: string[];
}

/** What is being written. An option that is absent or empty is left to the config. */
export interface Draft {
  config: string;
  priority?: (typeof priorities)[number];
  preemptible?: boolean;
  name?: string;
  retries?: string;
  from?: Origin;
  /** Whether it has changes that exist nowhere else. Drafts of older versions do not say, and count as changed. */
  edited?: boolean;
}

/** It survives a reload. */
export const draft = kept<Draft>("draft", { config: "" });
/** Drafts with changes that another draft has replaced, the newest first. */
export const shelved = kept<readonly Draft[]>("drafts", []);
const mostShelved = 10;
/** Takes the notice of the last replacement away. */
let endNotice: (() => void) | undefined;

export function revise(more: Partial<Draft>): void {
  draft.value = { ...draft.value, ...more };
}

/** Puts another draft into the editor. One with changes goes to the shelf, so no link or template loses what somebody has typed. */
export function replace(next: Draft): void {
  const old = draft.value;
  const saved = old.edited !== false && old.config.trim() !== "" && old.config !== next.config;
  shelved.value = [...(saved ? [old] : []), ...shelved.value.filter((d) => d !== next && !(saved && d.config === old.config))].slice(0, mostShelved);
  draft.value = next;
  endNotice?.();
  if (saved) endNotice = toast(t("execute.shelved"), { undo: () => replace(old) });
}

/** Forgets the options after a submission: they were meant for that one. The text stays, with the code that it needs. */
export function submitted(): void {
  const { config, from } = draft.value;
  endNotice?.(); // its Undo would stand beside that of the submission
  draft.value = { config, edited: false, ...(from && { from }) };
}

/** Reads an experiment, or its whole sweep, as a draft. */
export async function cloneOf(id: number, sets: string[], whole: boolean): Promise<Draft> {
  const query = new URLSearchParams([...sets.map((s) => ["set", s]), ...(whole ? [["whole", "1"]] : [])]);
  const { config, name, ...rest } = await get<Stored>(`/api/queue/${id}/draft?${query}`);
  return { config, name, edited: false, from: { ...rest, id, whole, sets } };
}

/** The request whose plan is shown. The device is not part of a draft: it is in the address, and is gone when the page is left. */
export function request(d: Draft, device: string): AddRequest {
  return {
    config: d.config, ...(device && { device }), ...(d.priority && { priority: d.priority }), ...(d.from?.code && { code: d.from.code }),
    ...(d.preemptible && { preemptible: true }), ...(d.preemptible === false && { set: ["cvlab.preemptible=false"] }),
    ...(d.name?.trim() && { name: d.name.trim() }), ...(d.retries && { retries: Number(d.retries) }),
  };
}

/** Where a draft is sent, and as what. */
export function submission(d: Draft, device: string): [path: string, body: CloneRequest] {
  if (!d.from) return ["/api/queue/add", request(d, device)];
  return [`/api/queue/${d.from.id}/clone`, { ...request(d, device), keep_env: d.from.own ? d.from.env : [] }];
}

/** A few words by which somebody knows a draft again. */
export function summary(d: Draft): string {
  const lines = d.config.split("\n").map((line) => line.trim()).filter(Boolean);
  const text = [d.from && t("execute.clone.of", { id: d.from.id }), ...lines.slice(0, 4)].filter(Boolean).join(" · ");
  return text.length > 90 ? `${text.slice(0, 90)}…` : text;
}
