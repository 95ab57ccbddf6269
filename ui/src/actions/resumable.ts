import type { Experiment, MessageAnswer } from "../api.gen";
import { said } from "../i18n/i18n";
import { st } from "../i18n/slicing";
import { health } from "../live/health";
import { ask } from "../parts/dialog";
import type { Item } from "../parts/menu";
import { toast } from "../parts/toast";
import { bulk, change } from "./change";

/** The values of the resumable option. */
export const choices = ["auto", "yes", "no"] as const;
export type Choice = (typeof choices)[number];

/** What cvlab has observed of a program that was continued. */
export type Verdict = "resumed" | "started_over";

/** Changes the resumable option of unfinished experiments. */
export async function setResumable(list: readonly Experiment[], resumable: Choice): Promise<void> {
  const done = await bulk("patch", list.map((e) => e.id), { patch: { resumable } });
  if (done?.length) toast(st("resumable.set", { word: st(`resumable.${resumable}`), n: done.length }));
}

/** The menu items that change the option for a sweep. apply calls act with its experiments. */
export function resumableItems(apply: (act: (list: readonly Experiment[]) => Promise<void>) => unknown): Item[] {
  return choices.map((c) => ({ text: `${st("resumable")}: ${st(`resumable.${c}`)}`, off: health.value.closed, run: () => apply((list) => setResumable(list, c)) }));
}

/** Clears the resume record of an experiment's program, after asking for confirmation. */
export async function clearRecord(id: number, verdict: Verdict): Promise<void> {
  if (!(await ask({ title: st("record.clear.title"), text: st(`record.clear.${verdict}`), yes: st("record.clear") }))) return;
  const done = await change<MessageAnswer>("DELETE", `/api/resumable/${id}`);
  if (done) toast(said(done, "message"));
}
