import { useMemo, useState } from "preact/hooks";
import type { Run } from "../../charts/charts";
import { Sign } from "../../charts/readout";
import { keyOf } from "../../charts/trainings";
import { t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { go } from "../../lib/router";
import { InterruptedMark } from "../../parts/interrupted";
import { Table, type Column } from "../../parts/table";
import { drawnOf, type Group, type Grouping } from "./grouping";
import { MixedMark, mixedParts } from "./mixed";
import { clonePath, useSteady } from "./results";
import { drawnAtFirst, Marked, Split, useColors, type Shared } from "./split";
import { formatMeans, goalOf, show, spread, widthOf, type Trait } from "./values";

/**
 * Grouped runs: the mean, spread and count of each metric on a shared scale, next to the mean
 * curves.
 */
export function Groups(p: Shared & { grouping: Grouping; groups: readonly Group[] }) {
  const [pointed, point] = useState(false);
  const groups = useSteady(p.groups, (g) => g.name, pointed, `${p.view} ${p.grouping.id}`);
  const started = groups.filter((g) => g.rows.some((e) => e.attempt > 0));
  const drawn = p.selected.value.size > 0 ? started.filter((g) => p.selected.value.has(g.name)).slice(0, 100) : started.slice(0, drawnAtFirst);
  const colors = useColors(p.curves ? drawn.map((g) => g.name) : []);
  let members = 0;
  const lines = drawn.flatMap((g) => {
    const all = drawnOf(g);
    const n = Math.min(all.length, Math.floor(100 / drawn.length));
    members += all.length;
    // The rows are sorted by result, so evenly spaced picks include both good and bad runs.
    return Array.from({ length: n }, (_, i) => all[Math.floor(((i + 0.5) * all.length) / n)]!)
      .map((e): Run => ({ id: e.id, training: e.training, name: `#${keyOf(e)}`, color: colors.get(g.name) ?? 0, running: e.status === "running", start: e.started_at, group: g.name }));
  });
  const runs = useMemo(() => lines, [JSON.stringify(lines)]);

  const goal = goalOf(p.ranking);
  const metrics = p.shown.filter((x) => x.metric && x.role !== "position");
  const of = (g: Group, x: Trait) => spread(g.completed.map(x.of));
  const scales = useMemo(() => metrics.map((x) => {
    const all = p.groups.map((g) => of(g, x)).filter((s) => s.n > 0);
    return { from: Math.min(...all.map((s) => s.mean - s.deviation)), to: Math.max(...all.map((s) => s.mean + s.deviation)), format: formatMeans(all) };
  }), [p.groups, p.shown]);
  const mean = (g: Group, x: Trait) => {
    const s = of(g, x);
    const { format } = scales[metrics.indexOf(x)]!;
    return s.n === 0 ? <span class="muted">–</span> : <><Marked best={x.id === goal && g === p.groups[0]}><b>{format(s.mean)}</b></Marked> <span class="muted">{s.n > 1 && `± ${format(s.deviation)}`}{s.n < g.completed.length && ` (n = ${s.n})`}</span></>;
  };
  const keys = p.grouping.keys.slice(0, 6);
  const sign = (g: Group) => p.curves && (colors.has(g.name) ? <Sign color={colors.get(g.name)!} /> : <span class="swatch" />);
  const columns: Column<Group>[] = [
    ...keys.map((x, i): Column<Group> => ({
      id: x.id, name: x.name, width: `${widthOf(x.name, groups.slice(0, 200).map((g) => show(x.of(g.rows[0]!), false))) + (i === 0 ? 24 : 0)}px`,
      cell: (g) => <span title={g.name}>{i === 0 && sign(g)} {show(x.of(g.rows[0]!), false) || "–"}</span>,
    })),
    ...metrics.map((x, i): Column<Group> => ({ id: x.id, name: x.name, width: `${Math.max(224, widthOf(x.name, [], 320))}px`, cell: (g) => <span class="spread"><Whisker s={of(g, x)} {...scales[i]!} />{mean(g, x)}</span> })),
    { id: "n", name: "n", cell: (g) => <span title={left(g)}>{number(g.completed.length)} <MixedMark parts={mixedParts(g.completed)} /> <InterruptedMark n={interrupted(g)} /> <span class={`small ${g.diverged || g.failed ? "warn" : "muted"}`}>{left(g)}</span></span> },
  ];
  const open = (g: Group) => (g.rows.length > 1 ? p.compare(g.rows) : go(`/runs/${g.rows[0]!.id}`));
  return (
    <Split of={p} line={(i) => groups[i]?.name} runs={runs} grouped onPointer={point} wide={columns.reduce((sum, c) => sum + parseInt(c.width ?? (groups.some((g) => g.rows.length > g.completed.length || mixedParts(g.completed).length + interrupted(g) > 0) ? "140" : "50")), 74)}
      caption={t(members > runs.length ? "projects.drawn" : "projects.drawn.groups", { shown: runs.length, all: number(members), n: drawn.length })}>
      <Table label={t("projects.groups", { name: keys.map((x) => x.name).join(", ") })} columns={columns} rows={groups} id={(g) => g.name} selected={p.selected} empty={p.empty} open={open}
        menu={(g) => [{ text: t(g.rows.length > 1 ? "compare" : "open"), run: () => open(g) }, { text: t("projects.clone.best"), run: () => go(clonePath((g.completed[0] ?? g.rows[0]!).id)) }]}
        phone={{ high: 72, cell: (g) => (
          <div class="twoline">
            <span class="row">{sign(g)}<b class="clip">{g.name}</b></span>
            <span class="clip2">{metrics[0] && mean(g, metrics[0])} <span class="muted">n = {g.completed.length} {left(g)}</span> <MixedMark parts={mixedParts(g.completed)} /> <InterruptedMark n={interrupted(g)} /></span>
          </div>
        ) }} />
    </Split>
  );
}

const interrupted = (g: Group): number => g.completed.filter((e) => e.interrupted).length;

/** Counts, by outcome, the runs of a group that are excluded from its means. */
function left(g: Group): string {
  const counts = { diverged: g.diverged, stopped: g.stopped, open: g.open, failed: g.failed, left_out: g.rows.length - g.completed.length - g.diverged - g.stopped - g.open - g.failed };
  return (["diverged", "failed", "stopped", "open", "left_out"] as const).filter((k) => counts[k] > 0).map((k) => `+ ${t(k === "failed" ? "count.failed" : `sweeps.count.${k}`, { n: number(counts[k]) })}`).join(" ");
}

/** A mean with one standard deviation on each side, on a scale shared by all groups. */
function Whisker({ s, from, to }: { s: { n: number; mean: number; deviation: number }; from: number; to: number }) {
  const x = (v: number) => (to > from ? 4 + ((v - from) / (to - from)) * 56 : 32);
  return (
    <svg class="whisker" width="64" height="14" aria-hidden="true">
      {s.n > 0 && <><line x1={x(s.mean - s.deviation)} x2={x(s.mean + s.deviation)} y1="7" y2="7" /><circle cx={x(s.mean)} cy="7" r="3.5" /></>}
    </svg>
  );
}
