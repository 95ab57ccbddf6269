import { t } from "../../i18n/i18n";
import type { Experiment } from "../../api.gen";
import { value } from "../../lib/format";
import { medium } from "../../lib/media";
import { valuesOf } from "../../lib/search";
import { shownName } from "../../lib/label";
import type { Column } from "../../parts/table";
import { Age, State, took, Where } from "./cells";
import { Grip } from "./lift";
import type { Row } from "./rows";
import { SweepName, SweepState, SweepWhere, type Known } from "./sweep";

/** The page state that the cells of a row need. */
export interface Context {
  /** The columns that the user has chosen, and the settings and metrics available as columns. */
  chosen: readonly string[];
  extra: readonly string[];
  /** The names in extra that are settings. The others show a metric's last value. */
  swept: ReadonlySet<string>;
  /** The queue position of each pending experiment. */
  positions: ReadonlyMap<number, number>;
  /**
   * Whether the list shows pending experiments, and whether they are in queue order and so can be
   * moved.
   */
  waiting: boolean;
  inOrder: boolean;
  fresh: (e: Experiment) => boolean;
  explain: (id: number) => void;
  sweep: (row: Row) => Known;
  unfolded: readonly number[];
  toggle: (row: Row) => void;
}

const name = (r: Row, c: Context) => (r.members
  ? <SweepName of={c.sweep(r)} unfolded={c.unfolded.includes(r.e.sweep!)} toggle={() => c.toggle(r)} />
  : <a class="clip" href={`/runs/${r.e.id}`} title={shownName(r.e)}><span class="muted">#{r.e.id}</span> {shownName(r.e)}</a>);
const state = (r: Row, c: Context) => (r.members ? <SweepState of={c.sweep(r)} /> : <State experiment={r.e} fresh={c.fresh(r.e)} />);
const where = (r: Row, c: Context) => (r.members ? <SweepWhere of={c.sweep(r)} listed={r.members} why={c.explain} /> : <Where experiment={r.e} why={() => c.explain(r.e.id)} />);
const grip = (r: Row, c: Context) => c.inOrder && c.positions.has(r.e.id) && <Grip experiment={r.e} />;

/** The number of GPUs that an experiment has, or else requests. */
const gpusOf = (e: Experiment): number => (e.node ? e.gpus?.length : e.gpu_count) ?? 0;

function setting(e: Experiment, key: string): string {
  const v = valuesOf(e, key.toLowerCase())[0];
  return typeof v === "number" ? value(v) : v === undefined ? "–" : typeof v === "string" ? v : JSON.stringify(v);
}

/** Whether the owner, project, GPUs and age go below the name, to leave space for the reasons. */
export const isCompact = (c: Context): boolean => c.waiting || medium.value;

/** The columns of the queue. */
export function columnsOf(c: Context): Column<Row>[] {
  const compact = isCompact(c);
  const below = (e: Experiment) => [
    c.chosen.includes("owner") && e.user, c.chosen.includes("project") && e.project, c.chosen.includes("gpus") && gpusOf(e) > 1 && t("cluster.gpus", { n: gpusOf(e) }),
  ].filter(Boolean).map((text) => `${text} · `);
  const optional: (Column<Row> | false)[] = [
    !compact && { id: "project", name: t("queue.project"), width: "9%", sorts: true, cell: ({ e }) => <a href={`/projects/${encodeURIComponent(e.project)}`}>{e.project}</a> },
    !compact && { id: "owner", name: t("queue.owner"), width: "76px", sorts: true, cell: ({ e }) => e.user },
    !compact && { id: "gpus", name: t("queue.gpus"), width: "48px", end: true, cell: ({ e }) => gpusOf(e) || <span class="muted">–</span> },
    { id: "priority", name: t("queue.priority"), width: "80px", sorts: true, cell: ({ e }) => t(`queue.priority.${e.priority}`) },
    { id: "duration", name: t("queue.duration"), width: "84px", end: true, cell: (r) => !r.members && took(r.e) },
  ];
  const position: Column<Row> = {
    id: "position", name: t("queue.position"), width: `${Math.max(2, String(c.positions.size).length) * 9 + 40}px`, end: true,
    cell: (r) => r.e.status === "pending" && <span class="muted place">{grip(r, c)}{c.positions.get(r.e.id)}</span>,
  };
  const age: Column<Row> = { id: "age", name: t("age"), width: "72px", end: true, sorts: true, cell: ({ e }) => <Age experiment={e} /> };
  return [
    ...(c.waiting ? [position] : []),
    { id: "experiment", name: t("queue.experiment"), width: "22%", sorts: true, cell: (r) => (
      <span class={`lines named ${r.nested ? "nested" : ""}`}>{name(r, c)}{compact && !r.nested && <span class="muted clip">{below(r.e)}<Age experiment={r.e} /></span>}</span>
    ) },
    ...optional.filter((x): x is Column<Row> => x && c.chosen.includes(x.id)),
    { id: "state", name: t("state"), width: "188px", cell: (r) => state(r, c) },
    { id: "where", name: t("queue.where"), cell: (r) => where(r, c) },
    ...c.extra.filter((n) => c.chosen.includes(n)).map((n): Column<Row> => ({ id: n, name: c.swept.has(n) ? n : t("projects.last", { name: n }), width: c.swept.has(n) ? "96px" : "140px", end: true, sorts: true, cell: (r) => !r.members && setting(r.e, n) })),
    ...(compact ? [] : [age]),
  ];
}

/** The phone layout of a row. */
export function pocket(r: Row, c: Context) {
  return (
    <div class={`pocket ${r.nested ? "nested" : ""}`}>
      {grip(r, c)}
      <div class="two">
        <div>{name(r, c)}<span class="space" />{state(r, c)}</div>
        <div class="small"><span class="clip">{where(r, c)}</span><span class="space" />{r.e.status !== "pending" && <Age experiment={r.e} />}</div>
      </div>
    </div>
  );
}
