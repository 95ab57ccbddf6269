import type { AddRequest, CloneRequest, Draft as Stored } from "../../api.gen";
import { et } from "../../i18n/execute";
import { get } from "../../lib/http";
import { kept } from "../../lib/keep";
import { toast } from "../../parts/toast";
import type { Value } from "./yaml";

/** The experiment that a draft was cloned from, with the inherited data that is not in the text. */
export interface Origin extends Omit<Stored, "config" | "name"> {
  id: number;
  whole: boolean;
  /** Whether the new run continues the experiment's training. */
  continues?: boolean;
  /** The values overridden by the link, as KEY=VALUE. */
  sets: string[];
}

/** The submission being edited. */
export interface Draft {
  config: string;
  /** The form's values for a script, which has no cvlab block to hold them. */
  options?: Record<string, Value>;
  /** Whether a script runs as a Slurm job. By default it does if it has #SBATCH lines. */
  sbatch?: boolean;
  /** Overrides the config's name for one submission. */
  name?: string;
  /** The snapshot to send for the environment at path. */
  snapshot?: { path: string; tree: string } | undefined;
  /** Whether the text is still the example that the page opened with, apart from the form's edits. */
  starter?: boolean;
  from?: Origin;
  /**
   * Whether it has unsaved changes. Drafts from older versions lack this field and count as edited.
   */
  edited?: boolean;
}

/** The current draft, which survives a reload. */
export const draft = kept<Draft>("draft", { config: "" });
/** Edited drafts that another draft has replaced, newest first. */
export const shelved = kept<readonly Draft[]>("drafts", []);
const mostShelved = 10;
/** Dismisses the toast about the last replacement. */
let endNotice: (() => void) | undefined;

export function revise(more: Partial<Draft>): void {
  draft.value = { ...draft.value, ...more };
}

/**
 * Loads another draft into the editor. An edited draft is shelved, so that no link or template
 * discards the user's input.
 */
export function replace(next: Draft): void {
  const old = draft.value;
  const saved = old.edited !== false && old.config.trim() !== "" && old.config !== next.config;
  shelved.value = [...(saved ? [old] : []), ...shelved.value.filter((d) => d !== next && !(saved && d.config === old.config))].slice(0, mostShelved);
  draft.value = next;
  endNotice?.();
  if (saved) endNotice = toast(et("shelved"), { undo: () => replace(old) });
}

/** Marks the draft as submitted, and clears the name, which applied only to that submission. */
export function submitted(): void {
  const { name: _, ...rest } = draft.value;
  endNotice?.(); // its Undo would appear next to the submission's
  draft.value = { ...rest, edited: false };
}

/** Loads an experiment, or its entire sweep, as a draft. */
export async function cloneOf(id: number, sets: string[], whole: boolean, continues: boolean): Promise<Draft> {
  const query = new URLSearchParams([...sets.map((s) => ["set", s]), ...(whole ? [["whole", "1"]] : [])]);
  const { config, name, ...rest } = await get<Stored>(`/api/queue/${id}/draft?${query}`);
  return { config, name, edited: false, from: { ...rest, id, whole, sets, continues } };
}

const directive = /^#SBATCH\s/m;

/** Whether a text is a script. A config may also start with "#!", but then a key follows. */
export function isScript(text: string): boolean {
  const first = text.split("\n").find((line) => /^\s*[^#\s]/.test(line)) ?? "";
  return (/^\s*#!/.test(text) || directive.test(text)) && !/^(\{"|---|[\w.-]+:(\s|$))/.test(first);
}

/** Whether a draft's script runs as a Slurm job. */
export const isSlurmJob = (d: Draft): boolean => d.sbatch ?? directive.test(d.config);

/** Converts the form's values for a script to request fields. */
function fieldsOf(options: Record<string, Value>): AddRequest {
  const typed = (key: string, v: Value): unknown => {
    if (["gpus", "cpus", "retries"].includes(key)) return /^\d+$/.test(`${v}`) ? Number(v) : v;
    return ["preemptible", "resumable", "tty"].includes(key) ? v === "true" : v;
  };
  return Object.fromEntries(Object.entries(options).filter(([, v]) => v.length).map(([key, v]) => [key, typed(key, v)]));
}

/**
 * The request whose plan is shown. The device is not part of a draft: it is in the URL, and is lost
 * when the user leaves the page.
 */
export function request(d: Draft, device: string): AddRequest {
  const options = fieldsOf(d.options ?? {});
  if (device) delete options.gpus;
  return {
    ...(isScript(d.config) ? { ...options, script: d.config, sbatch: isSlurmJob(d) } : { config: d.config }),
    ...(device && { device }), ...(d.from?.code && { code: d.from.code }), ...(d.name?.trim() && { name: d.name.trim() }),
    ...(d.snapshot && { environment_snapshots: [d.snapshot.tree] }),
  };
}

/** The path and body with which a draft is submitted. */
export function submission(d: Draft, device: string): [path: string, body: CloneRequest] {
  if (!d.from) return ["/api/queue/add", request(d, device)];
  return [`/api/queue/${d.from.id}/clone`, { ...request(d, device), keep_env: d.from.own ? d.from.env : [], ...(d.from.continues && { continue: true }) }];
}

/** A short description by which the user can recognize a draft. */
export function summary(d: Draft): string {
  const lines = d.config.split("\n").map((line) => line.trim()).filter(Boolean);
  const text = [d.from && et(d.from.continues ? "continue.of" : "clone.of", { id: d.from.id }), ...lines.slice(0, 4)].filter(Boolean).join(" · ");
  return text.length > 90 ? `${text.slice(0, 90)}…` : text;
}
