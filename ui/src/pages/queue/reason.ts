import type { Experiment } from "../../api.gen";
import { t } from "../../i18n/i18n";

interface Part {
  code?: string;
  args?: { count?: number; indexes?: number[]; node?: string; reason?: Part; request?: Part; status?: Part; slots?: Part; uses?: Part[] };
}

/**
 * A short form of the most common wait reasons: "All 16 GPUs busy". It is undefined
 * if the node's message has more actionable detail, such as a memory request, a faulty GPU or a
 * process outside cvlab.
 */
export function briefReason(e: Experiment): string | undefined {
  const whole = e.codes?.["reason"] as Part | undefined;
  const behind = whole?.code === "plan.queued_behind" ? whole.args : undefined;
  const lack = behind?.reason ?? whole;
  return lack?.code === "plan.insufficient_resources" ? briefCause(lack.args?.request, lack.args?.status) : undefined;
}

function briefCause(request: Part | undefined, status: Part | undefined): string | undefined {
  const node = request?.code === "plan.on_node" ? request.args?.node : undefined;
  const asked = node ? request?.args?.slots : request;
  const count = (code: string) => status?.args?.uses?.find((use) => use.code === code)?.args?.count ?? 0;
  const busy = count("plan.slots_held");
  const kept = count("plan.slots_reserved") + count("plan.slots_in_reservation");
  const [index, ...others] = asked?.args?.indexes ?? [];
  if (node && index !== undefined) return others.length === 0 && busy === 1 ? t("queue.busy.one", { index, node }) : undefined;
  const n = status?.args?.status?.args?.slots?.args?.count;
  if (asked?.code !== "plan.gpus" || busy + kept !== n) return undefined;
  if (node) return kept ? undefined : t("queue.busy.on", { n, node });
  return t(kept ? "queue.kept" : "queue.busy", { n, busy, kept });
}
