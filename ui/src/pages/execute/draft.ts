import type { AddRequest, CloneRequest, Draft as Stored } from "../../api.gen";
import type { priorities } from "../../actions/experiments";
import { t } from "../../i18n/i18n";
import { get } from "../../lib/http";
import { kept } from "../../lib/keep";
import { toast } from "../../parts/toast";

/** The experiment that a draft was cloned from, with the inherited data that is not in the text. */
export interface Origin extends Omit<Stored, "config" | "name"> {
  id: number;
  whole: boolean;
  /** The values overridden by the link, as KEY=VALUE. */
  sets: string[];
}

/** The submission being edited. An absent or empty option defaults to the config's value. */
export interface Draft {
  config: string;
  priority?: (typeof priorities)[number];
  preemptible?: boolean;
  resumable?: boolean | null;
  /** Whether a script runs as a Slurm job. By default it does if it has #SBATCH lines. */
  sbatch?: boolean;
  resume?: "in-place" | "clean";
  name?: string;
  retries?: string;
  cpus?: string;
  memory?: string;
  onStall?: "report" | "restart";
  /** Datasets in addition to those of the config. */
  datasets?: string[];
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
  if (saved) endNotice = toast(t("execute.shelved"), { undo: () => replace(old) });
}

/**
 * Clears the options after a submission, since they applied only to it. The text remains, with the
 * code and datasets that it needs.
 */
export function submitted(): void {
  const { config, from, datasets } = draft.value;
  endNotice?.(); // its Undo would appear next to the submission's
  draft.value = { config, edited: false, ...(from && { from }), ...(datasets && { datasets }) };
}

/** Loads an experiment, or its entire sweep, as a draft. */
export async function cloneOf(id: number, sets: string[], whole: boolean): Promise<Draft> {
  const query = new URLSearchParams([...sets.map((s) => ["set", s]), ...(whole ? [["whole", "1"]] : [])]);
  const { config, name, ...rest } = await get<Stored>(`/api/queue/${id}/draft?${query}`);
  return { config, name, edited: false, from: { ...rest, id, whole, sets } };
}

const directive = /^#SBATCH\s/m;

/** Whether a text is a script. A config may also start with "#!", but then a key follows. */
export function isScript(text: string): boolean {
  const first = text.split("\n").find((line) => /^\s*[^#\s]/.test(line)) ?? "";
  return (/^\s*#!/.test(text) || directive.test(text)) && !/^(\{"|---|[\w.-]+:(\s|$))/.test(first);
}

/** Whether a draft's script runs as a Slurm job. */
export const isSlurmJob = (d: Draft): boolean => d.sbatch ?? directive.test(d.config);

/**
 * The request whose plan is shown. The device is not part of a draft: it is in the URL, and is lost
 * when the user leaves the page.
 */
export function request(d: Draft, device: string): AddRequest {
  return {
    ...(isScript(d.config) ? { script: d.config, sbatch: isSlurmJob(d) } : { config: d.config }),
    ...(device && { device }), ...(d.priority && { priority: d.priority }), ...(d.from?.code && { code: d.from.code }),
    ...(d.preemptible && { preemptible: true }), ...(d.preemptible === false && { set: ["cvlab.preemptible=false"] }),
    ...(d.name?.trim() && { name: d.name.trim() }), ...(d.retries && { retries: Number(d.retries) }), ...(d.resume && { resume: d.resume }),
    ...(d.cpus && { cpus: Number(d.cpus) }), ...(d.memory?.trim() && { memory: d.memory.trim() }), ...(d.onStall && { on_stall: d.onStall }),
    ...(!!d.datasets?.length && { datasets: d.datasets }), ...(typeof d.resumable === "boolean" && { resumable: d.resumable }),
  };
}

/** The path and body with which a draft is submitted. */
export function submission(d: Draft, device: string): [path: string, body: CloneRequest] {
  if (!d.from) return ["/api/queue/add", request(d, device)];
  return [`/api/queue/${d.from.id}/clone`, { ...request(d, device), keep_env: d.from.own ? d.from.env : [] }];
}

/** A short description by which the user can recognize a draft. */
export function summary(d: Draft): string {
  const lines = d.config.split("\n").map((line) => line.trim()).filter(Boolean);
  const text = [d.from && t("execute.clone.of", { id: d.from.id }), ...lines.slice(0, 4)].filter(Boolean).join(" · ");
  return text.length > 90 ? `${text.slice(0, 90)}…` : text;
}
