import type { Deleted, Experiment, ResultTable } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { bytes, number } from "../lib/format";
import { ask } from "../parts/dialog";
import type { Item } from "../parts/menu";
import { toast } from "../parts/toast";
import { get } from "../lib/http";
import { go } from "../lib/router";
import { bulk, change } from "./change";
import { deleteCheckpoints } from "./checkpoints";
import { movable, moveToProject, rename } from "./organize";
import { changeTimeLimit, retryWithTimeLimit } from "./timelimit";
import { health } from "../live/health";
import { me, order, ownOnly } from "../live/live";
import { foresee, move, named, peers } from "./moves";

// What people do to experiments, from any page. What can be undone is done at once and offers that.

const ids = (list: readonly Experiment[]) => list.map((e) => e.id);

/** Those of a list that have one of these numbers. */
function among(list: readonly Experiment[], numbers: readonly number[]): Experiment[] {
  const wanted = new Set(numbers);
  return list.filter((e) => wanted.has(e.id));
}

/** Ends experiments: those that wait at once, those that run only after a question. */
export async function cancel(list: readonly Experiment[]): Promise<void> {
  if (!list.length) return;
  const running = list.filter((e) => e.status === "running");
  if (running.length && !(await ask({ title: t("queue.cancel.sure"), text: t("queue.cancel.text", { n: running.length }), yes: t("queue.cancel.yes"), bad: true }))) return;
  const before = order.value;
  const done = await bulk("cancel", ids(list));
  if (!done?.length) return;
  const gone = among(list, done);
  const back = ids(gone.filter((e) => e.status === "pending"));
  const held = Map.groupBy(gone.filter((e) => e.status === "held"), (e) => e.reason);
  toast(t("queue.cancelled", { n: done.length }), back.length || held.size ? {
    undo: async () => {
      const made = back.length ? bulk("retry", back) : Promise.resolve([]); // each still has its place in the queue
      const waiting = new Set([...back, ...order.value]);
      foresee([...new Set([...before.filter((id) => waiting.has(id)), ...order.value])], made);
      const returned = await Promise.all([made, ...[...held].map(([text, of]) => bulk("retry", ids(of), { hold: true, reason: of[0]!.codes?.reason ?? text }))]);
      const n = returned.reduce((sum, some) => sum + (some?.length ?? 0), 0);
      if (n) toast(t("queue.restored", { n }));
    },
  } : {});
}

export const priorities = ["urgent", "high", "normal", "low"] as const;

/** Why somebody may not choose a priority; empty when they may. */
export const reserved = (p: string) => ((p === "urgent" && ownOnly.value) || (p === "high" && me.value?.high === false) ? t("queue.priority.reserved") : "");

export async function prioritize(list: readonly Experiment[], priority: (typeof priorities)[number]): Promise<void> {
  const done = await bulk("patch", ids(list), { patch: { priority } });
  if (!done?.length) return;
  const old = Map.groupBy(among(list, done), (e) => e.priority);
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

/** What sending experiments back to the queue is called: trials that a search stopped go on from their checkpoints. */
export const retryWord = (list: readonly Experiment[]): string => t(list.every((e) => e.stopped_early) ? "queue.continue" : "queue.retry");

/** How many experiments a comparison takes. */
const comparable = 100;

/** Returns the best of these experiments as the server ranks them, asking in parts that fit in a URL. */
async function bestOf(ids: readonly number[]): Promise<ResultTable | null> {
  let best: ResultTable | null = null;
  for (let at = 0; at < ids.length; at += 900) {
    const part: number[] = [...(best?.runs ?? []).map((e) => e.id), ...ids.slice(at, at + 900)];
    best = await get<ResultTable>(`/api/results?id=${part.join(",")}&limit=${comparable}`);
  }
  return best;
}

/** Opens a comparison. If there are too many experiments, it takes the best. */
export async function compare(all: readonly Experiment[]): Promise<void> {
  let ids = all.filter((e) => !e.hidden).map((e) => e.id);
  if (ids.length > comparable) {
    const best = await bestOf(ids).catch(() => null);
    toast(t(best?.ranking ? "queue.compare.best" : "queue.compare.first", { n: comparable, all: number(ids.length), metric: best?.ranking?.metric ?? "" }), { lasts: 8 });
    ids = best?.ranking ? (best.runs ?? []).map((e) => e.id) : ids.slice(0, comparable);
  }
  go(`/compare?${ids.map((id) => `id=${id}`).join("&")}`);
}

/** Says whether an experiment has files that can be deleted. */
export function hasFiles(e: Experiment): boolean {
  return ["completed", "failed", "cancelled"].includes(e.status) && e.attempt > 0 && !e.files_deleted;
}

/** Shipped code up to this size outlives its runs; see fsm.SmallCode. */
const smallCode = 2 << 20;

/** Deletes the files of runs on all machines, after a question that says how much goes. */
export async function deleteFiles(list: readonly Experiment[]): Promise<void> {
  const path = "/api/queue/delete";
  let would = await change<Deleted>("POST", path, { ids: ids(list), dry_run: true });
  if (!would) return;
  const numbers = (some: number[]): string => some.map((id) => `#${id}`).join(", ");
  let kept = [would.keep && t("files.delete.keep", { ids: numbers(would.keep) }), would.best && t("files.delete.best", { ids: numbers(would.best) })].filter(Boolean).join(" ");
  const others = would.experiments!.length > new Set([...would.keep ?? [], ...would.best ?? []]).size;
  if (kept && others && !(await ask({ title: t("files.delete.kept"), text: `${kept} ${t("files.delete.spare")}`, yes: t("files.delete.too"), bad: true }))) {
    [would, kept] = [await change<Deleted>("POST", path, { ids: ids(list), dry_run: true, spare_kept: true }), ""];
    if (!would) return;
  }
  const code = would.code_bytes ?? 0;
  const shared = (code > smallCode ? code : 0) + (would.environment_bytes ?? 0);
  const text = [t("files.delete.text", { n: number(would.experiments!.length), size: bytes(would.bytes) }), shared > 0 && t("files.delete.shared", { size: bytes(shared) }), kept, said(would, "message")].filter(Boolean).join(" ");
  if (!(await ask({ title: t("files.delete.sure"), text, yes: t("files.delete.yes"), bad: true }))) return;
  const done = await change<Deleted>("POST", path, { ids: would.experiments });
  if (done) toast(t("files.deleted", { n: number(done.experiments!.length), size: bytes(done.bytes) }));
}

/** Where waiting experiments can go, each line with those whom it puts back or lets go first. */
export function places(list: readonly Experiment[]): Item[] {
  const off = health.value.closed;
  const own = ids(list);
  const moved = new Set(own);
  const all = peers(own[0]!);
  const line = all.filter((id) => moved.has(id)).length === own.length ? all : [];
  const [first, last] = [line.findIndex((id) => moved.has(id)), line.findLastIndex((id) => moved.has(id))];
  const [above, below] = [line.slice(0, last).filter((id) => !moved.has(id)), line.slice(first + 1).filter((id) => !moved.has(id))];
  const one = own.length === 1;
  return [
    one && above.length > 0 && { text: t("queue.up", { ids: named(above.slice(-1)) }), keys: "Alt+↑", off, run: () => move(own, above.at(-1)!) },
    one && below.length > 0 && { text: t("queue.down", { ids: named(below.slice(0, 1)) }), keys: "Alt+↓", off, run: () => move(own, below[1] ?? 0) },
    above.length > Number(one) && { text: t("queue.top", { ids: named(above) }), off, run: () => move(own, line.find((id) => !moved.has(id))!) },
    below.length > Number(one) && { text: t("queue.bottom", { ids: named(below) }), off, run: () => move(own, 0) },
  ];
}

/** The menu of one or several experiments; what makes no sense for them is not in it. A sweep has its own ways to move and to compare. */
export function actions(list: readonly Experiment[], sweep = false): Item[] {
  const off = health.value.closed;
  const is = (...states: Experiment["status"][]) => list.filter((e) => states.includes(e.status));
  const open = is("pending", "held", "running");
  const one = list.length === 1 ? list[0] : undefined;
  /** A line that acts on some of the list, and says on how many. */
  const line = (text: string, some: Experiment[], run: (some: Experiment[]) => unknown, more = {}): Item =>
    some.length > 0 && { text: one ? text : `${text} (${number(some.length)})`, off, run: () => run(some), ...more };
  const ended = is("failed", "cancelled");
  return [
    ...(sweep ? [] : places(list)),
    "-",
    ...(open.length ? priorities.map((p) => ({ text: `${t("queue.priority")}: ${t(`queue.priority.${p}`)}`, on: open.every((e) => e.priority === p), off: off || reserved(p), run: () => prioritize(open, p) })) : []),
    "-",
    line(`${t("queue.limit")}…`, open, changeTimeLimit),
    line(t("hold"), is("pending"), (some) => hold(some, true)),
    line(t("release"), is("held"), (some) => hold(some, false)),
    ...(sweep
      ? [line(t("queue.retry.failed"), is("failed"), retry), line(t("queue.retry.cancelled"), is("cancelled").filter((e) => !e.stopped_early), retry)]
      : [line(t("queue.retry"), ended.filter((e) => !e.stopped_early), retry)]),
    line(`${t("queue.limit.retry")}…`, ended.filter((e) => e.class === "time limit"), retryWithTimeLimit),
    line(t("queue.continue"), ended.filter((e) => e.stopped_early), retry),
    one && !one.hidden && { text: t("queue.clone"), run: () => go(`/execute?from=${one.id}`) },
    !one && !sweep && { text: t("compare"), keys: "v", run: () => compare(list) },
    one && !one.hidden && { text: `${t("organize.rename")}…`, off, run: () => rename(one) },
    line(`${t("organize.move")}…`, movable(list).filter((e) => !e.hidden), moveToProject),
    line(t("checkpoints.delete"), list.filter(hasFiles), deleteCheckpoints, { bad: true }),
    line(t("files.delete"), list.filter(hasFiles), deleteFiles, { bad: true }),
    line(t("cancel"), open, cancel, { keys: "c", bad: true }),
  ];
}
