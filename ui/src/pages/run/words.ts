import type { Attempt, Detail, Device } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { duration, when } from "../../lib/format";
import { outcome } from "../../parts/said";

/** The cards of an attempt as people name them, "gpu-2 · GPU 0, 1"; only the machine when it is not known any more. */
export function where(node: string, gpus: readonly string[] | null, devices: readonly Device[] | null): string {
  const cards = devices?.find((d) => d.name === node)?.gpus ?? [];
  const numbers = (gpus ?? []).map((uuid) => cards.find((g) => g.uuid === uuid)?.index).filter((n) => n !== undefined);
  return numbers.length ? `${node} · GPU ${numbers.join(", ")}` : node;
}

/** How an attempt went, in a few words: "Machine went offline after 34m". */
export function ending(a: Attempt): string {
  if (a.state === "assigned") return t("run.starting");
  if (a.state === "started") return t("run.runs");
  const words = outcome(a);
  const ran = a.started_at && a.ended_at ? (Date.parse(a.ended_at) - Date.parse(a.started_at)) / 1000 : 0;
  return ran >= 1 ? t("run.after", { what: words, time: duration(ran) }) : words;
}

/** From where an attempt went on, or why a later one began from the start; "" when there is nothing to say. */
export function resumed(a: Attempt, d: Detail): string {
  const origin = a.origin ? said(a, "origin") : "";
  const files = a.restored ? t("resume.asof", { origin, time: when(a.restored.at) }) : origin;
  return [files, checkpoint(a, d)].filter(Boolean).join(" · ");
}

function checkpoint(a: Attempt, d: Detail): string {
  const r = a.resumed;
  if (!r) return a.anew ? t("run.anew", { why: said(a, "anew") }) : "";
  const path = d.checkpoints?.find((c) => c.seq === r.seq && c.attempt === r.attempt)?.path;
  const epoch = /(?:epoch|ep)[_=-]?0*(\d+)/i.exec(path ?? "")?.[1];
  const proven = a.verdict === "resumed";
  if (epoch && proven) return t("run.resumed.epoch", { epoch, attempt: r.attempt });
  return t(proven ? "run.resumed" : "run.restarted", { checkpoint: path?.split("/").pop() ?? r.seq, attempt: r.attempt });
}

/** The page of the sweep that a run is a part of. */
export function sweepAddress(run: Detail): string {
  return `/projects/${encodeURIComponent(run.project)}?sweep=${run.sweep}`;
}

/** The URL of an attempt's log. */
export function attemptAddress(run: Detail, attempt: number): string {
  return `/runs/${run.id}?tab=log&attempt=${attempt}`;
}

/** The seconds that a run's attempts have run, without the time in the queue between them. */
export function runTime(run: Detail, now: number): number {
  const lasted = (from: string | null, to: string | null) => (from ? Math.max(0, (to ? Date.parse(to) : now) - Date.parse(from)) / 1000 : 0);
  if (!run.attempts?.length) return lasted(run.started_at, run.ended_at);
  return run.attempts.reduce((sum, a) => sum + lasted(a.started_at, a.ended_at ?? run.ended_at), 0);
}
