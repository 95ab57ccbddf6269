import type { Deleted, Experiment } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { bytes, number } from "../lib/format";
import { ask } from "../parts/dialog";
import type { Item } from "../parts/menu";
import { toast } from "../parts/toast";
import { go } from "../lib/router";
import { bulk, change } from "./change";
import { health } from "../live/health";
import { order, ownOnly } from "../live/live";
import { foresee, move, named, peers } from "./moves";

// What people do to experiments, from any page. What can be undone is done at once and offers that.

const ids = (list: readonly Experiment[]) => list.map((e) => e.id);

/** Ends experiments: those that wait at once, those that run only after a question. */
export async function cancel(list: readonly Experiment[]): Promise<void> {
  const running = list.filter((e) => e.status === "running");
  if (running.length && !(await ask({ title: t("queue.cancel.sure"), text: t("queue.cancel.text", { n: running.length }), yes: t("queue.cancel.yes"), bad: true }))) return;
  const before = order.value;
  const done = await bulk("cancel", ids(list));
  if (!done?.length) return;
  const gone = list.filter((e) => done.includes(e.id));
  const back = ids(gone.filter((e) => e.status === "pending"));
  const held = Map.groupBy(gone.filter((e) => e.status === "held"), (e) => e.reason);
  toast(t("queue.cancelled", { n: done.length }), back.length || held.size ? {
    undo: async () => {
      const made = back.length ? bulk("retry", back) : Promise.resolve([]); // each still has its place in the queue
      foresee([...before.filter((id) => back.includes(id) || order.value.includes(id)), ...order.value.filter((id) => !before.includes(id))], made);
      const returned = await Promise.all([made, ...[...held].map(([text, of]) => bulk("retry", ids(of), { hold: true, reason: of[0]!.codes?.reason ?? text }))]);
      const n = returned.reduce((sum, some) => sum + (some?.length ?? 0), 0);
      if (n) toast(t("queue.restored", { n }));
    },
  } : {});
}

export const priorities = ["urgent", "high", "normal", "low"] as const;

/** Why somebody may not choose a priority; empty when they may. */
export const reserved = (p: string) => (p === "urgent" && ownOnly.value ? t("queue.priority.reserved") : "");

export async function prioritize(list: readonly Experiment[], priority: (typeof priorities)[number]): Promise<void> {
  const done = await bulk("patch", ids(list), { patch: { priority } });
  if (!done?.length) return;
  const old = Map.groupBy(list.filter((e) => done.includes(e.id)), (e) => e.priority);
  toast(t("queue.priority.set", { word: t(`queue.priority.${priority}`), n: done.length }), {
    undo: () => Promise.all([...old].map(([was, of]) => bulk("patch", ids(of), { patch: { priority: was, order: of.map((e) => e.order) } }))),
  });
}

export async function hold(list: readonly Experiment[], on: boolean): Promise<void> {
  const done = await bulk(on ? "hold" : "release", ids(list));
  if (done?.length) toast(t(on ? "queue.held" : "queue.released", { n: done.length }), { undo: () => bulk(on ? "release" : "hold", done) });
}

export async function retry(list: readonly Experiment[]): Promise<void> {
  const done = await bulk("retry", ids(list));
  if (done?.length) toast(t("queue.restored", { n: done.length }), { undo: () => bulk("cancel", done) });
}

/** Says whether an experiment has files that can be deleted. */
export function hasFiles(e: Experiment): boolean {
  return ["completed", "failed", "cancelled"].includes(e.status) && e.attempt > 0 && !e.files_deleted;
}

/** Deletes the files of runs on all machines, after a question that says how much goes. */
export async function deleteFiles(list: readonly Experiment[]): Promise<void> {
  const path = "/api/queue/delete";
  const would = await change<Deleted>("POST", path, { ids: ids(list), dry_run: true });
  if (!would) return;
  const text = [t("files.delete.text", { n: number(would.experiments!.length), size: bytes(would.bytes) }), said(would, "message")].filter(Boolean).join(" ");
  if (!(await ask({ title: t("files.delete.sure"), text, yes: t("files.delete.yes"), bad: true }))) return;
  const done = await change<Deleted>("POST", path, { ids: would.experiments });
  if (done) toast(t("files.deleted", { n: number(done.experiments!.length), size: bytes(done.bytes) }));
}

/** Where waiting experiments can go, each line with those whom it puts back or lets go first. */
export function places(list: readonly Experiment[]): Item[] {
  const off = health.value.closed;
  const own = ids(list);
  const all = peers(own[0]!);
  const line = own.every((id) => all.includes(id)) ? all : [];
  const [first, last] = [line.findIndex((id) => own.includes(id)), line.findLastIndex((id) => own.includes(id))];
  const [above, below] = [line.slice(0, last).filter((id) => !own.includes(id)), line.slice(first + 1).filter((id) => !own.includes(id))];
  const one = own.length === 1;
  return [
    one && above.length > 0 && { text: t("queue.up", { ids: named(above.slice(-1)) }), keys: "Alt+↑", off, run: () => move(own, above.at(-1)!) },
    one && below.length > 0 && { text: t("queue.down", { ids: named(below.slice(0, 1)) }), keys: "Alt+↓", off, run: () => move(own, below[1] ?? 0) },
    above.length > Number(one) && { text: t("queue.top", { ids: named(above) }), off, run: () => move(own, line.find((id) => !own.includes(id))!) },
    below.length > Number(one) && { text: t("queue.bottom", { ids: named(below) }), off, run: () => move(own, 0) },
  ];
}

/** The menu of one or several experiments; what makes no sense for them is not in it. */
export function actions(list: readonly Experiment[]): Item[] {
  const off = health.value.closed;
  const is = (...states: Experiment["status"][]) => list.filter((e) => states.includes(e.status));
  const waiting = is("pending");
  const ended = is("failed", "cancelled");
  const one = list.length === 1 ? list[0] : undefined;
  const moves = places(list);
  return [
    ...moves,
    moves.some(Boolean) && "-" as const,
    ...(is("pending", "held", "running").length ? priorities.map((p) => ({ text: `${t("queue.priority")}: ${t(`queue.priority.${p}`)}`, on: list.every((e) => e.priority === p), off: off || reserved(p), run: () => prioritize(list, p) })) : []),
    is("pending", "held", "running").length > 0 && "-" as const,
    waiting.length > 0 && { text: t("hold"), off, run: () => hold(waiting, true) },
    is("held").length > 0 && { text: t("release"), off, run: () => hold(is("held"), false) },
    ended.length > 0 && { text: t("queue.retry"), off, run: () => retry(ended) },
    one && !one.hidden && { text: t("queue.clone"), run: () => go(`/execute?from=${one.id}`) },
    list.length > 1 && { text: t("compare"), run: () => go(`/compare?${list.slice(0, 100).map((e) => `id=${e.id}`).join("&")}`) },
    list.some(hasFiles) && { text: t("files.delete"), bad: true, off, run: () => deleteFiles(list.filter(hasFiles)) },
    is("pending", "held", "running").length > 0 && { text: t("cancel"), keys: "c", bad: true, off, run: () => cancel(is("pending", "held", "running")) },
  ];
}
