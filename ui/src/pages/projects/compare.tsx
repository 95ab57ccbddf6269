import "../../base";
import { signal, type Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useMemo, useRef, useState } from "preact/hooks";
import type { ResultRow } from "../../api.gen";
import { Head } from "../../app/frame";
import { Charts, type First, type Run } from "../../charts/charts";
import { colorName } from "../../charts/colors";
import { pointsFor } from "../../charts/metric";
import { Parallel, within } from "../../charts/parallel";
import { Sign } from "../../charts/readout";
import { view } from "../../charts/settings";
import { keyOf, runIDs, trainingsOf, unfolded } from "../../charts/trainings";
import { t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { go, place, setQuery } from "../../lib/router";
import { zone } from "../../lib/search";
import { shownName } from "../../lib/label";
import { SampleComparison } from "../../media/compare";
import { Comparison } from "../../parts/comparison";
import { Empty } from "../../parts/empty";
import { GoalCaveats } from "../../parts/goal";
import { Icon } from "../../parts/icon";
import { InterruptedMark } from "../../parts/interrupted";
import { MenuButton } from "../../parts/menu";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import type { Key } from "../../parts/table";
import { chosenValues, ValuesSelect } from "../../parts/values";
import { ColorBy, coloringOf } from "./coloring";
import { groupingOf, groupName, overSeeds } from "./grouping";
import { MixedNote } from "./mixed";
import { useNamed } from "./names";
import { clonePath, projectPath, useLastChange, useResults, useSteady } from "./results";
import { Outcome, TraitCell, useColors } from "./split";
import { bestFirst, directions, goalOf, keyTraits, labelsOf, mainKeys, metricTraits, nextSort, otherResults, positionOf, sortRows } from "./values";

/** The maximum number of runs drawn together. The rest are only counted. */
const most = 100;

/** The runs are selected by ID, or else by project, sweep and search text. */
export default function ComparePage() {
  const query = place.value.searchParams;
  const ids = [...new Set(query.getAll("id").flatMap((list) => list.split(",")).map(Number).filter((n) => Number.isInteger(n) && n > 0))];
  const scope = ids.length > 0 ? `id=${ids.join(",")}` : ["project", "sweep", "text"].filter((k) => query.get(k)).map((k) => `${k}=${encodeURIComponent(query.get(k)!)}`).join("&");
  if (!scope) {
    return <><Head title={t("compare")} help="sweeps" /><div class="body"><Empty title={t("compare.empty")}><a class="button main" href="/projects">{t("nav.projects")}</a></Empty></div></>;
  }
  return <Compare key={scope} scope={scope} ids={ids} />;
}

/**
 * Compares runs: their curves, config differences and results. One request loads everything that is
 * initially visible.
 */
function Compare({ scope, ids }: { scope: string; ids: readonly number[] }) {
  const query = place.value.searchParams;
  const [smoothing] = useState(view.peek().smoothing);
  const lastChange = useLastChange((e) => (ids.length > 0 ? ids.includes(e.id) : query.has("sweep") ? e.sweep === Number(query.get("sweep")) : e.project === query.get("project")), scope);
  const { results, error } = useResults(`${scope}&limit=${most}${zone}`, lastChange, `&points=${pointsFor(Math.min(ids.length || most, most))}&smoothing=${smoothing}`);
  const first = useRef<First | undefined>(undefined);
  if (results?.curves?.length) first.current ??= { runs: results.curves, smoothing };

  const all = results?.runs ?? [];
  const trainings = trainingsOf(all);
  const ranking = results?.ranking;
  const goal = goalOf(ranking);
  const keys = useMemo(() => keyTraits(results).filter((k) => new Set(trainings.map(k.of)).size > 1), [results]);
  const traits = metricTraits(results);
  const ranked = traits.filter((x) => x.id === goal);
  const values = chosenValues(!!ranking);
  const inURL = useNamed(scope + zone, results);
  const others = otherResults(traits, results, values).slice(0, 8);
  const columns = [...ranked, ...keys.filter((x) => x.role !== "label"), ...positionOf(traits, values), ...others];
  const named = mainKeys(results, keys, 7);
  const axes = [...named, ...ranked, ...others].slice(0, named.length + 3);
  const settings = inURL.axes;
  const taken = new Set(within(trainings, axes, settings).flatMap((e) => [e.id, keyOf(e)]));
  const hidden = new Set((query.get("hide") ?? "").split(",").map(Number));
  const hide = (id: number) => setQuery({ hide: (hidden.has(id) ? [...hidden].filter((x) => x !== id) : [...hidden, id]).filter(Boolean).join(",") });

  const grouping = groupingOf(query.get("group"), keyTraits(results));
  const line = (e: ResultRow): Key => (grouping ? groupName(e, grouping) : keyOf(e));
  const asked = trainings.toSorted((a, b) => ids.indexOf(a.id) - ids.indexOf(b.id));
  const colors = useColors([...new Set(asked.map(line))]);
  const coloring = grouping ? null : coloringOf(trainings, keys);
  const color = (e: ResultRow) => coloring?.of(coloring.by.of(e)) ?? colors.get(line(e))!;
  const label = labelsOf(trainings, named);
  const drawn = asked.filter((e) => !hidden.has(e.id) && taken.has(keyOf(e)));
  // A mean curve omits trainings that did not finish.
  const isLeftOut = (e: ResultRow): boolean => !!grouping && !!e.unfinished;
  const lines = drawn.filter((e) => !isLeftOut(e)).map((e): Run => ({ id: e.id, training: e.training, name: label(e), color: color(e), running: e.outcome === "open", start: e.started_at, ...(grouping && { group: groupName(e, grouping) }) }));
  const runs = useMemo(() => lines, [JSON.stringify(lines)]);
  const lit = useMemo(() => signal<Key | null>(null), []);
  const [pointed, point] = useState(false);
  const sort = inURL.sort ?? (bestFirst(ranking) || "id");
  const rows = useSteady(useMemo(() => sortRows(all, [...keys, ...traits], sort, ranking), [results, sort]), (e) => e.id, pointed, sort);
  const best = all[0]?.value ?? undefined;

  const head = (id: string, name: string, end = false) => (
    <th key={id} scope="col" class={end ? "end" : ""} aria-sort={sort === id ? "ascending" : sort === `-${id}` ? "descending" : undefined}>
      <button type="button" class="bare" onClick={() => setQuery({ sort: nextSort(sort, id, results?.goals) })}>{name}{sort.replace(/^-/, "") === id && <Icon name={sort === id ? "up" : "down"} size={10} />}</button>
    </th>
  );
  const compared = all.toSorted((a, b) => a.id - b.id);
  return (
    <>
      <Head title={all.length > 1 ? t("compare.of", { n: all.length }) : t("compare")} help="sweeps" sum={[...new Set(all.map((e) => e.project))].map((p, i) => <span key={p}>{i > 0 && ", "}<a href={projectPath(p)}>{p}</a></span>)} />
      {!results ? <div key="waits" class="body" aria-busy={!error}>{error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : <Skeleton height={420} />}</div> : (
        <div class="body workspace compare">
          <div class="sieve">
            <label>{t("compare.group")}
              <select value={grouping?.id ?? ""} onChange={(e) => setQuery({ group: e.currentTarget.value })}>
                <option value="">{t("projects.nogroup")}</option>
                {keys.some((x) => x.role === "seed") && keys.some((x) => x.role === "setting") && <option value={overSeeds}>{t("projects.butseeds")}</option>}
                {keyTraits(results).map((x) => <option key={x.id} value={x.id}>{x.name}</option>)}
              </select>
            </label>
            <ValuesSelect ranked={!!ranking} />
            {results.total > all.length && <span class="warn" role="status">{t(best !== undefined ? "compare.some" : "compare.newest", { shown: all.length, all: number(results.total), metric: ranking?.metric ?? "" })} {grouping && t("compare.biased")}</span>}
            {!!results.missing?.length && <span class="warn">{t("compare.away", { ids: results.missing.slice(0, 20).map((id) => `#${id}`).join(", ") })}</span>}
            <span class="space" />
            {drawn.length > 0 && <a class="button" href={`/reports/new?runs=${runIDs(drawn).join(",")}`}>{t("projects.report")}</a>}
          </div>
          <GoalCaveats of={ranking} look="remark" />
          {grouping && <MixedNote groups={[...Map.groupBy(drawn.filter((e) => e.attempt > 0), line).values()]} />}
          <div class="split">
            <section class="curves" aria-label={t("projects.curves")} tabIndex={0}>
              {runs.length > 0 ? <Charts runs={runs} grouped={!!grouping} legend={!!grouping} lit={lit} goal={ranking?.metric ?? ""} goals={directions(results)} coloring={!grouping && <ColorBy keys={keys} coloring={coloring} />} first={first.current} between={<SampleComparison runs={runs} />} /> : <p class="muted">{t(all.length > 0 ? "compare.allhidden" : "compare.none")}</p>}
              {axes.length > 2 && trainings.length > 2 && (
                <Parallel rows={trainings.filter((e) => !hidden.has(e.id))} id={keyOf} dimensions={axes} settings={settings} lit={lit} line={line} paint={(e) => colorName(color(e))}
                  set={(id, s) => setQuery({ axes: JSON.stringify({ ...settings, [id]: s ?? {} }) })} />
              )}
            </section>
            <section class="runs" aria-label={t("compare.runs")} tabIndex={0} onPointerEnter={(e) => point(e.pointerType === "mouse")} onPointerLeave={() => point(false)}>
              <table>
                <thead><tr>{head("id", "#")}{head("name", t("projects.run"))}{columns.map((x) => head(x.id, x.name, x.metric))}<th><span class="unseen">{t("table.menu")}</span></th></tr></thead>
                <tbody>
                  {unfolded(rows).map((e) => (
                    <Row key={keyOf(e)} id={e.id} line={line(e)} lit={lit} off={hidden.has(e.id) || !taken.has(keyOf(e))}>
                      <td>
                        <button type="button" class="bare" aria-pressed={!hidden.has(e.id)} aria-label={t("compare.show", { id: e.id })} title={t("compare.show", { id: e.id })} onClick={() => hide(e.id)}>{e.trainings ? <span class="swatch" /> : <Sign color={color(e)} />}</button>
                        <a href={`/runs/${e.id}`} title={shownName(e)}>#{keyOf(e)}</a> <Outcome of={e} bare /> {e.interrupted && <InterruptedMark />}
                      </td>
                      <td class="name" title={shownName(e)}>{shownName(e)}</td>
                      {columns.map((x) => <td key={x.id} class={x.metric ? "end" : ""}><TraitCell x={x} e={e} goal={goal} best={best} /></td>)}
                      <td><MenuButton label={t("table.actions", { row: String(e.id) })} items={() => [
                        { text: t("projects.clone"), run: () => go(clonePath(e.id)) },
                        e.sweep !== null && { text: t("sweeps.open"), run: () => go(projectPath(e.project, e.sweep)) },
                      ]} /></td>
                    </Row>
                  ))}
                </tbody>
              </table>
              {all.length > 0 && <Comparison ids={compared.map((e) => e.id)} version={JSON.stringify(compared.map((e) => [e.setup, e.status]))} hasParameters={keys.length > 0} />}
            </section>
          </div>
        </div>
      )}
    </>
  );
}

/**
 * A row that is highlighted together with its line. It reads the signal itself, so that the page
 * does not re-render on every pointer move.
 */
function Row({ id, line, lit, off, children }: { id: number; line: Key; lit: Signal<Key | null>; off: boolean; children: ComponentChildren }) {
  const [on, out] = [() => (lit.value = line), () => (lit.value = null)];
  return <tr data-run={id} class={`${lit.value === line ? "lit" : ""} ${off ? "off" : ""}`} onPointerEnter={on} onPointerLeave={out} onFocusIn={on} onFocusOut={out}>{children}</tr>;
}
