import { change, retag } from "../../actions/change";
import { cancel, deleteFiles, hasFiles, retry } from "../../actions/experiments";
import { movable, moveToProject } from "../../actions/organize";
import type { Experiment, Project, Queue, ResultRow } from "../../api.gen";
import { csv, save } from "../../charts/save";
import { keyOf, unfolded } from "../../charts/trainings";
import { t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { get } from "../../lib/http";
import { setQuery } from "../../lib/router";
import { ask, Dialog } from "../../parts/dialog";
import type { Item } from "../../parts/menu";
import { toast, wrong } from "../../parts/toast";
import { unknown, type Trait } from "./values";

export function columnMenu(traits: readonly Trait[], chosen: readonly string[]): Item[] {
  const flip = (id: string) => setQuery({ columns: (chosen.includes(id) ? chosen.filter((x) => x !== id) : [...chosen, id]).map(encodeURIComponent).join(" ") });
  const item = (x: Trait): Item => ({ text: x.name, on: chosen.includes(x.id), run: () => flip(x.id) });
  return [...traits.filter((x) => !x.metric).map(item), "-", ...traits.filter((x) => x.metric).map(item)];
}

/**
 * The menu that sets the project's ranking metric. The server takes the direction from the metric's
 * name until the user chooses one.
 */
export function goalMenu(s: Project, done: () => void): Item[] {
  const set = async (metric: string, goal: string) => (await change("PATCH", `/api/projects/${encodeURIComponent(s.name)}`, { metric, goal })) && done();
  const r = s.ranking;
  return [
    s.personal && { text: t("projects.goal.personal"), off: t("projects.goal.personal"), run: () => {} },
    "-",
    { text: t("projects.goal.guess"), on: !s.metric, run: () => set("", "") },
    ...(r ? ["-" as const, ...(["max", "min"] as const).map((goal) => ({ text: t(`projects.goal.${goal}`, { name: r.metric }), on: r.goal === goal, run: () => set(r.metric, goal) }))] : []),
    "-",
    ...(s.metrics ?? []).map((name) => ({ text: name, on: !!s.metric && r?.metric === name, run: () => set(name, "") })),
  ];
}

export function keepWord(keep: string): string {
  const days = /^(\d+)d$/.exec(keep)?.[1];
  return days ? t("files.keep.days", { n: number(Number(days)) }) : keep === "forever" ? t("files.keep.forever") : keep;
}

/** The menu that sets how long files are retained after a run finishes. */
export function keepMenu(s: Project, done: () => void): Item[] {
  const set = async (keep: string) => {
    const sure = keep === "forever" || (await ask({ title: t("files.keep"), text: [t("files.keep.ask"), s.ranking?.guessed && t("projects.keep.guessed")].filter(Boolean).join(" "), yes: t("save") }));
    const next = sure && (await change("PATCH", `/api/projects/${encodeURIComponent(s.name)}`, { keep }));
    if (next) done();
  };
  return [
    { text: t("files.keep.default", { keep: keepWord(s.keep_default) }), on: !s.keep, run: () => set("default") },
    ...["30d", "90d", "180d", "365d", "forever"].map((keep) => ({ text: keepWord(keep), on: s.keep === keep, run: () => set(keep) })),
  ];
}

/**
 * Applies an action to the experiments of a query that are currently in the given states. It
 * fetches them, because actions need more fields than a result table has.
 */
export async function withExperiments(query: string, states: readonly string[], act: (list: readonly Experiment[]) => Promise<void>): Promise<void> {
  const page = await get<Queue>(`/api/queue?${query}&status=${states.join(",")}&limit=10000`).catch(() => null);
  if (!page) wrong(t("act.silent"));
  else if (!page.experiments?.length) toast(t("sweeps.none"));
  else await act(page.experiments);
}

export function markedMenu(scope: string, marked: readonly ResultRow[]): Item[] {
  const item = (text: (n: number) => string, rows: readonly ResultRow[], act: (list: readonly Experiment[]) => Promise<void>, none: string, bad = false): Item => {
    const ids = new Set(rows.map((e) => e.id));
    return { text: text(rows.length), bad, off: rows.length === 0 ? none : "", run: () => withExperiments(scope, [...new Set(rows.map((e) => e.status))], (list) => act(list.filter((e) => ids.has(e.id)))) };
  };
  const stopped = marked.filter((e) => e.outcome === "stopped");
  const remove = async (list: readonly Experiment[]) => (list.some(hasFiles) ? deleteFiles(list.filter(hasFiles)) : void toast(t("files.none")));
  return [
    item((n) => t("projects.cancel", { n }), marked.filter((e) => e.outcome === "open"), cancel, t("projects.noneopen"), true),
    item(() => t("files.delete"), marked.filter((e) => e.outcome !== "open" && e.attempt > 0), remove, t("files.none"), true),
    item((n) => t("projects.retry", { n }), marked.filter((e) => (e.status === "failed" || e.status === "cancelled") && e.outcome !== "stopped"), retry, t("projects.noneended")),
    stopped.length > 0 && item((n) => t("projects.continue", { n }), stopped, retry, ""),
    movable(marked).length > 0 && { text: `${t("organize.move")}…`, run: () => moveToProject(movable(marked)) },
  ];
}

export function saveRuns(project: string, rows: readonly ResultRow[], traits: readonly Trait[]): void {
  // The last column names the metrics that were measured after training, not at the best step.
  const final = traits.some((x) => x.id.startsWith("at:")) && rows.some((e) => e.result?.final?.length);
  const head = ["id", "name", "status", "outcome", "user", "tags", "created", "started", "ended", "node", ...traits.map((x) => x.name), ...(final ? ["final"] : [])];
  save(`${project}.csv`, new Blob(["\ufeff", csv([head, ...unfolded(rows).map((e) => [
    keyOf(e), e.name, e.status, e.result?.diverged ? "diverged" : e.outcome, e.user, (e.tags ?? []).join(" "), e.created_at, e.started_at, e.ended_at, e.node, ...traits.map((x) => (unknown(x, e) ? "?" : x.of(e))), ...(final ? [e.result?.final?.join(" ")] : []),
  ])])], { type: "text/csv" }));
}

/** An object that can have tags and notes: a run or the project. */
export interface Noted {
  title: string;
  at: string;
  was: { tags: readonly string[] | null; notes: string };
  done?: () => void;
}

export function Notes({ of, close }: { of: Noted; close: () => void }) {
  return (
    <Dialog title={of.title} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        const data = new FormData(e.currentTarget);
        const tags = (data.get("tags") as string).split(/[,\s]+/).filter(Boolean);
        void change("PATCH", of.at, { ...(data.get("notes") !== of.was.notes && { notes: data.get("notes") }), ...retag(of.was.tags, tags) }).then((answer) => {
          if (!answer) return;
          of.done?.();
          close();
        });
      }}>
        <label>{t("projects.tags")}<input name="tags" defaultValue={(of.was.tags ?? []).join(" ")} /></label>
        <label>{t("notes")}<textarea name="notes" rows={6} defaultValue={of.was.notes} /></label>
        <div class="ends"><button class="main">{t("save")}</button></div>
      </form>
    </Dialog>
  );
}
