import { computed, signal } from "@preact/signals";
import type { AddRequest, CloneRequest, Draft as Stored } from "../../api.gen";
import { et } from "../../i18n/execute";
import { keyOf } from "../../lib/drafts";
import { get } from "../../lib/http";
import { keepAs } from "../../lib/keep";
import { me } from "../../live/live";
import { toast } from "../../parts/toast";
import { commandLine, configOf, type CommandLine } from "./command-line";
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
  /** The form's values for a script or a command line, which have no cvlab block to hold them. */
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
export const draft = signal<Draft>({ config: "" });
/** Edited drafts that another draft has replaced, newest first. */
export const shelved = signal<readonly Draft[]>([]);
computed(() => me.value?.user).subscribe((user) => {
  if (!user) return;
  keepAs(keyOf("draft", user), draft);
  keepAs(keyOf("drafts", user), shelved);
});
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

/** A draft without what applies to one submission only. */
function detached({ name: _name, from: _from, ...rest }: Draft): Draft {
  return rest;
}

/** Ends a rerun or a continuation. The text stays, as the config of a new run. */
export function closeOrigin(): void {
  const old = draft.value;
  if (!old.from) return;
  draft.value = detached(old);
  endNotice?.();
  const { from, name = "" } = old;
  // Text that was entered since stays too, because it may be an edited copy of the original's.
  endNotice = toast(et("clone.closed", { id: from.id }), { undo: () => revise({ from, name, ...(!draft.value.config.trim() && { config: old.config }) }) });
}

/**
 * Marks a draft as submitted. A rerun or a continuation leaves an empty editor, because its text
 * alone would run without the original's code, variables and checkpoint.
 */
export function submitted(sent: Draft): void {
  const now = draft.value;
  endNotice?.(); // its Undo would appear next to the submission's
  if (now.from?.id !== sent.from?.id) return; // the user has loaded another one meanwhile
  const unchanged = now.config === sent.config;
  draft.value = sent.from && unchanged ? { config: "" } : { ...detached(now), edited: !unchanged };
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

/** The command that a text consists of, or null if it is a config or a script. */
export const commandOf = (text: string): CommandLine | null => (isScript(text) ? null : commandLine(text));

/** Whether a text can hold the form's values itself. */
export const isConfig = (text: string): boolean => !isScript(text) && !commandLine(text);

/** Whether a draft's script runs as a Slurm job. */
export const isSlurmJob = (d: Draft): boolean => d.sbatch ?? directive.test(d.config);

/** Converts the form's values to request fields. */
function fieldsOf(options: Record<string, Value>): AddRequest {
  const typed = (key: string, v: Value): unknown => {
    if (["gpus", "cpus", "retries"].includes(key)) return /^\d+$/.test(`${v}`) ? Number(v) : v;
    return ["preemptible", "resumable", "tty"].includes(key) ? v === "true" : v;
  };
  return Object.fromEntries(Object.entries(options).filter(([, v]) => v.length).map(([key, v]) => [key, typed(key, v)]));
}

/** The fields that say what to run. Plain words are sent as cvlab run -- sends them. */
function programOf(d: Draft): AddRequest {
  if (isScript(d.config)) return { script: d.config, sbatch: isSlurmJob(d) };
  const line = commandLine(d.config);
  return line?.words ? { command: line.words } : { config: line ? configOf(line) : d.config };
}

/**
 * The request whose plan is shown. The device is not part of a draft: it is in the URL, and is lost
 * when the user leaves the page.
 */
export function request(d: Draft, device: string): AddRequest {
  const options = fieldsOf(d.options ?? {});
  if (device) delete options.gpus;
  return {
    ...(!isConfig(d.config) && options), ...programOf(d),
    ...(device && { device }), ...(d.from?.code && { code: d.from.code }), ...(d.name?.trim() && { name: d.name.trim() }),
    ...(d.snapshot && { environment_snapshots: [d.snapshot.tree] }),
  };
}

/** The path and body with which a draft is submitted. */
export function submission(d: Draft, device: string): [path: string, body: CloneRequest] {
  if (!d.from) return ["/api/queue/add", request(d, device)];
  return [`/api/queue/${d.from.id}/clone`, { ...request(d, device), keep_env: d.from.own ? d.from.env : [], ...(d.from.continues && { continue: true }) }];
}

export const originTitle = (from: Origin): string => et(from.continues ? "continue.of" : "clone.of", { id: from.id });

/** A short description by which the user can recognize a draft. */
export function summary(d: Draft): string {
  const lines = d.config.split("\n").map((line) => line.trim()).filter(Boolean);
  const text = [d.from && originTitle(d.from), ...lines.slice(0, 4)].filter(Boolean).join(" · ");
  return text.length > 90 ? `${text.slice(0, 90)}…` : text;
}
