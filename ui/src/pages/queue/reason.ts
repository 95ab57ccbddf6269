import type { Experiment } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { inLine } from "../../parts/forecast";

interface Part { code?: string; args?: { ahead?: number; count?: number; reason?: Part; request?: Part; status?: Part; slots?: Part; uses?: Part[] } }

/**
 * The commonest reason to wait in a few words: "All 16 GPUs busy · 2nd in line". It is undefined where the node's sentence says more that a
 * person could act on, such as a special request, a faulty GPU or a process outside cvlab.
 */
export function briefReason(e: Experiment): string | undefined {
  const whole = e.codes?.["reason"] as Part | undefined;
  const behind = whole?.code === "plan.queued_behind" ? whole.args : undefined;
  const lack = behind?.reason ?? whole;
  const { status, uses = [] } = lack?.args?.status?.args ?? {};
  const slots = status?.args?.slots;
  if (lack?.code !== "plan.insufficient_resources" || lack.args?.request?.code !== "plan.gpus" || slots?.code !== "plan.gpus") return undefined;
  const count = (code: string) => uses.find((use) => use.code === code)?.args?.count ?? 0;
  const busy = count("plan.slots_held");
  const kept = count("plan.slots_reserved") + count("plan.slots_in_reservation");
  if (busy + kept !== slots.args?.count) return undefined;
  return `${t(kept ? "queue.kept" : "queue.busy", { n: busy + kept, busy, kept })} · ${inLine((behind?.ahead ?? 0) + 1)}`;
}
