import { signal } from "@preact/signals";
import type { Experiment, Sweep } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { number, value } from "../lib/format";
import { get } from "../lib/http";
import { kept } from "../lib/keep";
import { go } from "../lib/router";
import { shownName } from "../lib/label";
import { experiments, heard, me } from "./live";
import { sweepPage } from "./sweeps";

/** Whether this browser shows a notification when one of the user's experiments finishes. */
export const telling = kept("cvlab.telling", false);

/**
 * The number of the user's experiments that completed or failed while this tab was hidden. The tab
 * title shows it, even if notifications are not allowed.
 */
export const missed = signal(0);

/** Requests permission to show notifications. */
export async function allow(): Promise<boolean> {
  return "Notification" in window && (await Notification.requestPermission()) === "granted";
}

/** Tabs that report the same event use the same tag, so the browser shows only one notification. */
function show(title: string, body: string, tag: string, href: string): void {
  try {
    const shown = new Notification(title, { body, tag: `cvlab ${tag}` });
    shown.onclick = () => {
      window.focus();
      go(href);
      shown.close();
    };
  } catch { /* browsers of phones show them only for installed pages */ }
}

/**
 * For each sweep whose summary is being fetched, whether another of its experiments has finished
 * since the request.
 */
const asking = new Map<number, boolean>();

/** Shows one notification for a sweep, when all its experiments have finished. */
async function tellSweep(id: number): Promise<void> {
  if (asking.has(id)) return void asking.set(id, true);
  let sweep: Sweep | null;
  do {
    asking.set(id, false);
    sweep = await get<Sweep>(`/api/sweeps/${id}`).catch(() => null);
  } while (asking.get(id) && !sweep?.ended_at);
  asking.delete(id);
  const states = (["completed", "failed"] as const).filter((s) => sweep?.counts[s]);
  if (!sweep?.ended_at || !states.length) return;
  const best = sweep.best && sweep.ranking ? [`${t("sweep.row.best", { metric: sweep.ranking.metric })} ${value(sweep.best.value)}${sweep.best.failed ? ` (${t("result.failed")})` : ""}`] : [];
  const body = [...states.map((s) => t(`count.${s}`, { n: number(sweep.counts[s]!) })), ...best].join(" · ");
  show(t("tell.sweep", { id, name: sweep.name }), body, `sweep ${id} ${sweep.ended_at}`, sweepPage(sweep.project, id));
}

/** Notifies the user when their experiments finish, even while the page is hidden. Call it once. */
export function tell(): void {
  const ends = new Map<number, Experiment["ended_at"]>();
  const failing = new Set<number>();
  addEventListener("storage", (e) => {
    if (e.key === "cvlab.telling") telling.value = e.newValue === "true";
  });
  document.addEventListener("visibilitychange", () => (missed.value = 0));
  heard.add((e) => {
    if (e.user !== me.value?.user) return;
    // A note on an old experiment is not a new end. For an experiment that this page has never
    // seen, decide by its end time.
    const was = ends.has(e.id) ? ends.get(e.id) : experiments.value.get(e.id)?.ended_at;
    ends.set(e.id, e.ended_at);
    if (!e.ended_at || was === e.ended_at || (was === undefined && Date.parse(e.ended_at) < performance.timeOrigin)) return;
    if (document.hidden && e.status !== "cancelled") missed.value++;
    if (!telling.value) return;
    if (e.sweep !== null && (e.status !== "cancelled" || e.stopped_early)) void tellSweep(e.sweep);
    // Only the first failure of a sweep.
    if (e.status === "cancelled" || (e.sweep !== null && (e.status !== "failed" || failing.has(e.sweep)))) return;
    if (e.sweep !== null) failing.add(e.sweep);
    show(`#${e.id} ${shownName(e)} · ${t(`status.${e.status}`)}`, said(e, "message") || e.project, `${e.id} ${e.ended_at}`, `/runs/${e.id}${e.status === "failed" ? "#error" : ""}`);
  });
}
