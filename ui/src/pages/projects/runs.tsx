import { useMemo, useState } from "preact/hooks";
import type { Detail, ResultRow, ResultTable } from "../../api.gen";
import { movable, moveToProject, rename } from "../../actions/organize";
import type { Run } from "../../charts/charts";
import { Sign } from "../../charts/readout";
import { keyOf, trainingsOf, unfolded } from "../../charts/trainings";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { age, number } from "../../lib/format";
import { get } from "../../lib/http";
import { go, place, setQuery } from "../../lib/router";
import { shownName } from "../../lib/label";
import { flagText } from "../../parts/result";
import { InterruptedMark } from "../../parts/interrupted";
import { Table, type Column, type Key } from "../../parts/table";
import { ColorBy, coloringOf } from "./coloring";
import type { Noted } from "./menus";
import { clonePath, useSteady } from "./results";
import { drawnAtFirst, Outcome, Split, TraitCell, useColors, type Shared } from "./split";
import { cellText, goalOf, labelsOf, nextSort, widthOf, type Trait } from "./values";

interface Props extends Shared {
  project: string;
  traits: readonly Trait[];
  sort: string;
  goals: ResultTable["goals"] | undefined;
  best: number | undefined;
  note: (of: Noted) => void;
}

/** The ungrouped runs of a project. */
export function Runs(p: Props) {
  const [pointed, point] = useState(false);
  const all = useMemo(() => unfolded(p.rows), [p.rows]);
  const rows = useSteady(all, keyOf, pointed, `${p.view} ${p.sort}`);
  const selected = p.selected.value;
  const started = useMemo(() => rows.filter((e) => e.attempt > 0 && !e.trainings), [rows]);
  const any = rows.some((e) => selected.has(keyOf(e)));
  const marked = any ? started.filter((e) => selected.has(e.id) || selected.has(keyOf(e))) : [];
  const top = any ? marked.slice(0, 100) : started.slice(0, drawnAtFirst);
  // So that reordering the rows causes no request.
  const drawn = top.toSorted((a, b) => a.id - b.id);
  const own = useColors(p.curves ? top.map(keyOf) : []);
  const coloring = useMemo(() => coloringOf(trainingsOf(p.rows), p.keys), [p.rows, p.keys, place.value.searchParams.get("color")]);
  const colors = coloring && p.curves ? new Map(top.map((e) => [keyOf(e), coloring.of(coloring.by.of(e))])) : own;
  const label = labelsOf(drawn, p.shown.filter((x) => !x.metric));
  const lines = drawn.map((e): Run => ({ id: e.id, training: e.training, name: label(e), color: colors.get(keyOf(e)) ?? 0, running: e.status === "running", start: e.started_at }));
  const runs = useMemo(() => lines, [JSON.stringify(lines)]);

  const goal = goalOf(p.ranking);
  const widths = useMemo(() => {
    const some = all.filter((e, i) => i % Math.ceil(all.length / 200) === 0 || flagText(e.result) || e.interrupted);
    return { name: widthOf("", some.map((e) => (e.interrupted ? `${shownName(e)} ${rt("interrupted.mark")}` : shownName(e))), p.curves ? 200 : 280), of: p.shown.map((x) => widthOf(x.name, some.map((e) => (x.id === goal ? `★${cellText(x, e)} ${flagText(e.result)}` : cellText(x, e))), x.metric ? 320 : 190)) };
  }, [p.rows, p.shown, p.curves]);
  const cell = (x: Trait, e: ResultRow) => <TraitCell x={x} e={e} goal={goal} best={p.best} />;
  const name: Column<ResultRow> = { id: "name", name: t("projects.run"), sorts: true, cell: (e) => <span title={shownName(e)} class={e.training ? "muted" : undefined}>{shownName(e)} {e.interrupted && <><InterruptedMark /> </>}{(e.tags ?? []).map((x) => <span key={x} class="tag">{x}</span>)}</span> };
  const columns: Column<ResultRow>[] = [
    { id: "id", name: "#", width: `${(p.curves ? 108 : 68) + (all.length > p.rows.length ? 20 : 0)}px`, sorts: true, cell: (e) => <>{p.curves && (colors.has(keyOf(e)) ? <Sign color={colors.get(keyOf(e))!} /> : <span class="swatch" />)} {p.curves && <Outcome of={e} bare />} <a href={`/runs/${e.id}`} tabIndex={-1}><Lit of={p} id={keyOf(e)} /></a></> },
    name,
    ...(p.curves ? [] : [{ id: "status", name: t("state"), width: "136px", sorts: true, cell: (e: ResultRow) => <Outcome of={e} /> }]),
    ...p.shown.map((x, i): Column<ResultRow> => ({ id: x.id, name: x.name, width: `${widths.of[i]}px`, sorts: true, end: x.metric, cell: (e) => cell(x, e) })),
    ...(p.curves ? [] : [{ id: "created", name: t("age"), width: "80px", end: true, sorts: true, cell: (e: ResultRow) => <span class="muted">{age(e.created_at)}</span> }]),
  ];
  const caption = !any ? t("projects.drawn.first", { n: drawn.length })
    : marked.length > drawn.length ? t("projects.drawn.some", { shown: drawn.length, all: number(marked.length) }) : t(drawn.length > 0 ? "projects.drawn.marked" : "projects.drawn.none", { n: drawn.length });
  return (
    <Split of={p} line={(i) => rows[i] && keyOf(rows[i])} runs={runs} caption={caption} coloring={<ColorBy keys={p.keys} coloring={coloring} />} onPointer={point} wide={columns.reduce((sum, c) => sum + parseInt(c.width ?? `${Math.max(widths.name, 100)}`), 74)}>
      <Table label={t("projects.runs", { name: p.project })} columns={columns} rows={rows} id={keyOf} selected={p.selected} empty={p.empty}
        sort={p.sort} onSort={(s) => setQuery({ sort: nextSort(p.sort, s.replace(/^-/, ""), p.goals) })}
        open={(e) => go(`/runs/${e.id}`)} menu={(e) => [
          { text: t("open"), run: () => go(`/runs/${e.id}`) },
          { text: t("projects.clone"), run: () => go(clonePath(e.id)) },
          { text: t("tagsandnotes"), run: () => void get<Detail>(`/api/queue/${e.id}`).then((was) => p.note({ title: `#${e.id} ${shownName(e)}`, at: `/api/queue/${e.id}`, was })) },
          { text: `${t("organize.rename")}…`, run: () => rename(e) },
          movable([e]).length > 0 && { text: `${t("organize.move")}…`, run: () => moveToProject([e]) },
          { text: t("sweeps.open"), run: () => setQuery({ sweep: String(e.sweep) }, false), off: e.sweep === null ? t("projects.alone") : "" },
          { text: t("projects.same"), run: () => p.compare(rows.filter((x) => x.sweep !== null && x.sweep === e.sweep)), off: e.sweep === null ? t("projects.alone") : "" },
        ]}
        phone={{ high: 72, cell: (e) => (
          <div class="twoline">
            <span class="row">{colors.has(keyOf(e)) && <Sign color={colors.get(keyOf(e))!} />}<b class="clip">#{keyOf(e)} {shownName(e)}</b><span class="space" />{e.interrupted && <InterruptedMark />}<Outcome of={e} bare /></span>
            <span class="muted clip2">{p.shown.map((x, i) => <span key={x.id}>{i > 0 && " · "}{x.name} {cell(x, e)}</span>)}</span>
          </div>
        ) }} />
    </Split>
  );
}

/** The ID of a run. Only this component re-renders when another line is highlighted. */
function Lit({ of, id }: { of: Shared; id: Key }) {
  return <span class={of.lit.value === id ? "lit" : ""}>#{id}</span>;
}
