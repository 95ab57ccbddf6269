import { signal } from "@preact/signals";
import type { Experiment, Sweep } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { number, value } from "../lib/format";
import { get } from "../lib/http";
import { kept } from "../lib/keep";
import { go } from "../lib/router";
import { experiments, heard, me } from "./live";
import { sweepPage } from "./sweeps";

/** Whether this browser shows a notification when one of its user's experiments has ended. */
export const telling = kept("cvlab.telling", false);

/** How many of one's own experiments have completed or failed while this tab was hidden. Its title shows that, also where notifications are not allowed. */
export const missed = signal(0);

/** Asks the browser for leave to show notifications. */
export async function allow(): Promise<boolean> {
  return "Notification" in window && (await Notification.requestPermission()) === "granted";
}

/** Tabs that tell of the same thing use the same tag, and the browser shows one notification. */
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

/** Of each sweep whose summary is being read, whether another of its experiments has ended since that was asked for. */
const asking = new Map<number, boolean>();

/** Tells of a sweep once, when all of it has ended. */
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
  const best = sweep.best && sweep.ranking ? [`${t("sweep.row.best", { metric: sweep.ranking.metric })} ${value(sweep.best.value)}`] : [];
  const body = [...states.map((s) => t(`count.${s}`, { n: number(sweep.counts[s]!) })), ...best].join(" · ");
  show(t("tell.sweep", { id, name: sweep.name }), body, `sweep ${id} ${sweep.ended_at}`, sweepPage(sweep.project, id));
}

/** Shows the ends of one's own experiments, also while the page is hidden. Called once. */
export function tell(): void {
  const ends = new Map<number, Experiment["ended_at"]>();
  const failing = new Set<number>();
  addEventListener("storage", (e) => {
    if (e.key === "cvlab.telling") telling.value = e.newValue === "true";
  });
  document.addEventListener("visibilitychange", () => (missed.value = 0));
  heard.add((e) => {
    if (e.user !== me.value?.user) return;
    // A note on an old experiment is no end. Of one that this page has never seen, only the time tells.
    const was = ends.has(e.id) ? ends.get(e.id) : experiments.value.get(e.id)?.ended_at;
    ends.set(e.id, e.ended_at);
    if (!e.ended_at || was === e.ended_at || (was === undefined && Date.parse(e.ended_at) < performance.timeOrigin)) return;
    if (document.hidden && e.status !== "cancelled") missed.value++;
    if (!telling.value) return;
    if (e.sweep !== null && (e.status !== "cancelled" || e.stopped_early)) void tellSweep(e.sweep);
    if (e.status === "cancelled" || (e.sweep !== null && (e.status !== "failed" || failing.has(e.sweep)))) return; // of a sweep, only its first failure
    if (e.sweep !== null) failing.add(e.sweep);
    show(`#${e.id} ${e.name} · ${t(`status.${e.status}`)}`, said(e, "message") || e.project, `${e.id} ${e.ended_at}`, `/runs/${e.id}${e.status === "failed" ? "#error" : ""}`);
  });
}
