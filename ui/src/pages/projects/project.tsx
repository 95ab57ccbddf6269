import "../../base";
import { signal } from "@preact/signals";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { ProjectsAnswer, ResultRow, SweepsAnswer } from "../../api.gen";
import { OptionForm } from "../../actions/option";
import { Head } from "../../app/frame";
import { colorName } from "../../charts/colors";
import { Parallel, within } from "../../charts/parallel";
import { keyOf, runIDs, trainingsOf, unfolded } from "../../charts/trainings";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { st } from "../../i18n/slicing";
import { bytes, number, value, when } from "../../lib/format";
import { useKeys } from "../../lib/keys";
import { go, place, setQuery } from "../../lib/router";
import { zone } from "../../lib/search";
import { anew } from "../../live/live";
import { useRead } from "../../live/read";
import { Rules } from "../../log/rules";
import { Counts } from "../../parts/badge";
import { Dialog } from "../../parts/dialog";
import { Empty } from "../../parts/empty";
import { Icon } from "../../parts/icon";
import { GoalCaveats } from "../../parts/goal";
import { MenuButton } from "../../parts/menu";
import { Flag } from "../../parts/result";
import { Refusal, Said } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import type { Key } from "../../parts/table";
import { chosenValues, ValuesSelect, type Values } from "../../parts/values";
import { Views } from "../../parts/views";
import { Findings } from "./findings";
import { drawnOf, groupingOf, groupsOf, overSeeds } from "./grouping";
import { Groups } from "./groups";
import { columnMenu, goalMenu, keepMenu, keepWord, markedMenu, Notes, saveRuns, type Noted } from "./menus";
import { MixedNote } from "./mixed";
import { useNamed } from "./names";
import { PaperTable } from "./paper";
import { Readers, ShareCode } from "./readers";
import { useLastChange, useResults, useThrottled } from "./results";
import { Runs } from "./runs";
import { useSelection } from "./split";
import { SweepBar } from "./sweep";
import { bestFirst, directions, goalOf, idsOf, keyTraits, mainKeys, metricTraits, otherResults, partsOf, positionOf, sortRows, type Trait } from "./values";

/**
 * The maximum number of runs that the page loads, best first. It shows a notice if there are more.
 */
const maxRuns = 10_000;

export default function ProjectPage({ args: [name = ""] }: { args: string[] }) {
  return <Project key={name} name={name} />;
}

/**
 * A project or one of its sweeps: the analysis, and the runs next to their curves, individually or
 * grouped. All view options are stored in the URL.
 */
function Project({ name }: { name: string }) {
  const query = place.value.searchParams;
  const text = query.get("text") ?? "";
  const sweepID = Math.max(0, Math.trunc(Number(query.get("sweep")))) || 0;
  const project = `project=${encodeURIComponent(name)}`;
  const scope = `${project}${sweepID ? `&sweep=${sweepID}` : ""}`;
  const filtered = `${scope}${text && `&text=${encodeURIComponent(text)}`}`;
  const shownIDs = useRef(new Set<number>()); // one of these may move to another project
  const lastChange = useLastChange((e) => e.project === name || shownIDs.current.has(e.id), name);
  const { results, of, error, again } = useResults(`${filtered}&limit=${maxRuns}&analysis=true${zone}`, lastChange);
  shownIDs.current = useMemo(() => new Set(results?.runs?.map((e) => e.id)), [results]);
  const changed = useThrottled(lastChange, 2000);
  // A request for only this project would log an error in the browser if it does not exist.
  const projects = useRead<ProjectsAnswer>("/api/projects", 0, [changed, anew.value]);
  const sweeps = useRead<SweepsAnswer>(`/api/sweeps?${project}`, 30_000, [changed, anew.value]);
  const summary = projects.answer?.projects?.find((p) => p.name === name);
  const sweep = sweeps.answer?.sweeps?.find((s) => s.id === sweepID);
  const reload = () => [again, projects.again, sweeps.again].forEach((f) => f());
  const [defaults, showDefaults] = useState(false);
  const [rules, showRules] = useState(false);
  const [readers, showReaders] = useState(false);
  const [options, showOptions] = useState(false);
  const [noted, note] = useState<Noted | null>(null);
  const search = useRef<HTMLInputElement>(null);

  const rows = results?.runs ?? [];
  const trainings = useMemo(() => trainingsOf(rows), [results]);
  const ranking = results?.ranking;
  const goal = goalOf(ranking);
  const keys = useMemo(() => keyTraits(results), [results]);
  const traits = useMemo(() => [...keys, ...metricTraits(results)], [keys, t("projects.max")]);
  const curves = query.get("curves") !== "no";
  const parallel = query.get("view") === "parallel";
  const named = useNamed(scope + zone, results);
  const values = chosenValues(!!ranking);
  // Next to the curves there is little room, unless the user has asked for values.
  const others = curves && goal && !parallel && !query.has("values") ? [] : otherResults(traits, results, values).slice(0, curves ? 2 : 4);
  const defaultColumns = [...(goal ? [goal] : []), ...[...mainKeys(results, keys, curves ? 4 : 6), ...positionOf(traits, values), ...others].map((x) => x.id)];
  const chosen = named.columns ?? defaultColumns;
  const switchColumns = (to: Values) => {
    const ids = named.columns?.flatMap((id) => (id !== goal && partsOf(id) ? idsOf(partsOf(id)!.name, to, results) : id));
    return { columns: ids ? [...new Set(ids)].map(encodeURIComponent).join(" ") : null };
  };
  const exported = () => [...new Set([...keys, ...traits.filter((x) => x.id === goal), ...traits.filter((x) => x.role === "position"), ...otherResults(traits, results, values, true), ...columns])];
  const columns = useMemo(() => chosen.flatMap((id) => traits.find((x) => x.id === id) ?? []), [traits, chosen.join("\n")]);
  const axes = useMemo(() => (parallel ? [...columns.filter((x) => !x.metric), ...columns.filter((x) => x.metric && x.role !== "position")] : []), [parallel, columns]);
  const settings = named.axes;
  const withinAxes = useMemo(() => (axes.length > 1 ? within(trainings, axes, settings) : trainings), [results, axes, settings]);
  const runsOf = (list: readonly ResultRow[]): ResultRow[] => {
    const ids = new Set(runIDs(list));
    return rows.filter((e) => ids.has(e.id));
  };
  const sort = named.sort ?? (bestFirst(ranking) || "-id");
  const sorted = useMemo(() => sortRows(runsOf(withinAxes), traits, sort, ranking), [withinAxes, traits, sort]);
  const grouping = useMemo(() => groupingOf(query.get("group"), keys), [query.get("group"), keys]);
  const groups = useMemo(() => grouping && groupsOf(withinAxes, grouping, ranking), [withinAxes, grouping]);
  const hasSeeds = keys.some((x) => x.role === "seed") && keys.some((x) => x.role === "setting");

  const selected = useSelection(grouping?.id);
  const lit = useMemo(() => signal<Key | null>(null), []);
  useEffect(() => void (lit.value = null), [grouping?.id]);
  const ticked = selected.value;
  const marked = groups ? runsOf(groups.filter((g) => ticked.has(g.name)).flatMap((g) => g.rows)) : sorted.filter((e) => unfolded([e]).some((x) => ticked.has(keyOf(x))));
  const compared = marked.length > 0 ? marked : sorted;
  const compare = (list: readonly ResultRow[]) => {
    // Compare picks the best 100 itself. Thousands of IDs would not fit in a URL.
    const listed = runsOf(list);
    const which = listed.length === results?.total ? filtered : `id=${listed.slice(0, 500).map((e) => e.id).join(",")}`;
    go(`/compare?${which}${grouping ? `&group=${encodeURIComponent(grouping.id)}` : ""}${query.has("values") ? `&values=${values}` : ""}`);
  };
  const toggleSeeds = () => setQuery({ group: grouping?.id === overSeeds ? null : overSeeds });
  useKeys([
    { keys: "/", text: "projects.filter", run: () => search.current?.focus() },
    { keys: "v", text: "compare", run: () => compared.length > 1 && compare(compared) },
    ...(hasSeeds ? [{ keys: "m", text: "projects.seeds" as const, run: toggleSeeds }] : []),
  ]);

  const best = rows[0]?.value != null ? rows[0] : undefined;
  const analysis = !parallel && results?.analysis?.groups?.length && trainings.length > 1 ? results.analysis : null;
  const combined = [...(groups ?? []).map(drawnOf), analysis ? trainings.filter((e) => e.outcome !== "open" && e.outcome !== "left_out") : []];
  const ready = (results || error) && (projects.answer || projects.error) && (sweeps.answer || sweeps.error);
  const empty = (
    <Empty title={error ? <Refusal error={error} silent={t("charts.silent")} /> : text ? t("projects.nomatch", { word: text }) : t(!summary ? "projects.unknown" : sweepID ? "sweeps.unknown" : "projects.norun")}>
      {summary && (text || sweepID > 0) && <button type="button" onClick={() => setQuery({ text: null, sweep: text ? query.get("sweep") : null })}>{t("projects.clear")}</button>}
    </Empty>
  );
  const shared = { rows: sorted, keys, shown: columns, ranking, directions: directions(results), selected, lit, curves: curves && rows.some((e) => e.attempt > 0), empty, compare, view: `${of} ${query.get("axes")}` };
  return (
    <>
      <Head title={name} help="sweeps" sum={summary && <><Counts counts={summary.counts} /> {summary.top && <a href={`/runs/${summary.top.experiment}`}>{t("projects.bestis", { metric: summary.ranking?.metric ?? "", value: value(summary.top.value) })}<Flag of={summary.top} /></a>}</>}>
        {summary && <ShareCode of={summary} done={reload} />}
        {summary && name !== "default" && <button type="button" onClick={() => showReaders(true)}>{t(summary.private ? "readers.private" : "readers")}</button>}
      </Head>
      {!ready ? <div key="waits" class="body" aria-busy="true"><Skeleton rows={10} /></div> : (
        <div class="body workspace">
          {sweep && <SweepBar sweep={sweep} />}
          {(summary?.notes || !!summary?.tags?.length) && <p class="remark">{(summary.tags ?? []).map((x) => <span key={x} class="tag">{x}</span>)} {summary.notes}</p>}
          {summary?.warnings?.map((w) => <p key={w.message} class="remark warn" role="status"><Said of={w} field="message" /> · <Said of={w} field="hint" how /></p>)}
          {summary?.expiring && <p class="remark warn" role="status">{t("files.expiring", { when: when(summary.expiring.at), n: number(summary.expiring.runs), size: bytes(summary.expiring.bytes) })} {t("files.keep.how")}</p>}
          <div class={options ? "sieve" : "sieve folded"}>
            <input ref={search} type="search" placeholder={t("projects.search")} title={t("projects.grammar")} aria-label={t("projects.filter")} value={text} onInput={(e) => setQuery({ text: e.currentTarget.value })} />
            <button type="button" class="phone-only" aria-expanded={options} onClick={() => showOptions(!options)}>{rt("project.options")} <Icon name={options ? "up" : "down"} size={12} /></button>
            {!!sweeps.answer?.sweeps?.length && (
              <select aria-label={t("sweeps.sweep")} value={sweep?.id ?? ""} onChange={(e) => setQuery({ sweep: e.currentTarget.value })}>
                <option value="">{t("sweeps.all")}</option>
                {sweeps.answer.sweeps.map((s) => <option key={s.id} value={s.id}>{t("sweeps.option", { id: s.id, keys: (s.keys ?? []).join(", ") || s.name, n: number(s.total) })}</option>)}
              </select>
            )}
            <label>{t("projects.group")}
              <select value={grouping?.id ?? ""} onChange={(e) => setQuery({ group: e.currentTarget.value })}>
                <option value="">{t("projects.nogroup")}</option>
                {hasSeeds && <option value={overSeeds}>{t("projects.butseeds")}</option>}
                {keys.map((x) => <option key={x.id} value={x.id}>{x.name}</option>)}
              </select>
            </label>
            {hasSeeds && <button type="button" aria-pressed={grouping?.id === overSeeds} onClick={toggleSeeds}>{t("projects.seeds")}</button>}
            {summary && <MenuButton label={t("projects.goal")} items={() => [!!sweep && goal !== goalOf(summary.ranking) && { text: t("sweeps.own", { metric: ranking?.metric ?? "" }), off: t("sweeps.own.why"), run: () => {} }, ...goalMenu(summary, reload)]}><span class="clip goal">{ranking ? t(ranking.guessed ? "projects.goal.guessed" : "projects.goal.is", { goal: `${ranking.metric} ${ranking.goal === "min" ? "↓" : "↑"}` }) : t("projects.goal")}</span></MenuButton>}
            <ValuesSelect ranked={!!ranking} also={switchColumns} />
            <MenuButton label={t("columns")} items={() => [
              { text: t("projects.curves"), on: curves, run: () => setQuery({ curves: curves ? "no" : null }) },
              { text: t("projects.parallel"), on: parallel, run: () => setQuery({ view: parallel ? null : "parallel" }) },
              "-", ...columnMenu(traits, chosen),
            ]}>{t("columns")}</MenuButton>
            <Views of={name} query={place.value.search} />
            <span class="space" />
            <MenuButton label={t("more")} items={() => [
              { text: t("projects.csv"), run: () => saveRuns(name, sorted, exported()) },
              { text: t("files.export"), run: () => location.assign(`/api/export?project=${encodeURIComponent(name)}`) },
              summary && { text: `${st("defaults")}…`, run: () => showDefaults(true) },
              summary && { text: `${rt("rules.title")}…`, run: () => showRules(true) },
              summary && { text: t("projects.about"), run: () => note({ title: name, at: `/api/projects/${encodeURIComponent(name)}`, was: summary, done: reload }) },
            ]} />
          </div>
          <GoalCaveats of={ranking} look="remark" />
          {!!error && rows.length > 0 && <p class="remark warn" role="alert"><Refusal error={error} silent={t("charts.silent")} /></p>}
          <MixedNote groups={combined} />
          {parallel
            ? <div class="above"><Parallel rows={trainings} id={keyOf} dimensions={axes} settings={settings} lit={lit} paint={shade(trainings, traits.find((x) => x.id === goal))} set={(id, s) => setQuery({ axes: JSON.stringify({ ...settings, [id]: s ?? {} }) })} /></div>
            : analysis && ranking && <Findings analysis={analysis} ranking={ranking} rows={trainings} keys={keys} />}
          {grouping && groups ? <Groups {...shared} grouping={grouping} groups={groups} /> : <Runs {...shared} project={name} traits={traits} sort={sort} goals={results?.goals} best={best?.value ?? undefined} note={note} />}
          <footer class="row">
            <button type="button" class={marked.length > 1 ? "comparing main" : "comparing"} disabled={compared.length < 2} onClick={() => compare(compared)}>{t(compared.length > 100 && best ? "projects.compare.best" : "projects.compare", { n: Math.min(compared.length, 100) })}</button>
            <a class="button" href={`/reports/new?${marked.length > 0 ? `runs=${marked.slice(0, 100).map((e) => e.id).join(",")}` : scope}`}>{t("projects.report")}</a>
            {rows.length > 0 && <PaperTable name={name} selection={marked.length > 0 ? `id=${marked.map((e) => e.id).join(",")}&${scope}` : filtered + zone} />}
            {marked.length > 0 && <MenuButton label={t("projects.marked", { n: marked.length })} items={() => markedMenu(scope, marked)}>{t("projects.marked", { n: marked.length })}</MenuButton>}
            <span class="space" />
            <span class="muted" role="status">{sorted.length < (results?.total ?? 0) ? t("projects.some", { shown: number(sorted.length), all: number(results!.total) }) : t("projects.count", { n: number(sorted.length) })}</span>
            {summary && <MenuButton label={t("files.keep")} class="bare" items={() => keepMenu(summary, reload)}>{t("files.keep.is", { size: bytes(summary.disk_bytes), keep: keepWord(summary.keep || summary.keep_default) })}</MenuButton>}
          </footer>
        </div>
      )}
      {rules && <Rules project={name} done={reload} close={() => showRules(false)} />}
      {readers && summary && <Readers of={summary} done={reload} close={() => showReaders(false)} />}
      {defaults && summary && (
        <Dialog title={st("defaults")} close={() => showDefaults(false)}>
          <p class="muted">{st("environment.what")}</p>
          <OptionForm name="environment" path={`/api/projects/${encodeURIComponent(name)}`} value={summary.environment ?? ""} done={reload} />
          <p class="muted">{st("onresume.what")}</p>
          <OptionForm name="on_resume" path={`/api/projects/${encodeURIComponent(name)}`} value={summary.on_resume ?? ""} done={reload} />
        </Dialog>
      )}
      {noted && <Notes of={noted} close={() => note(null)} />}
    </>
  );
}

/** Colors runs on a gradient by their value of a metric. Failed and diverged runs stand out. */
function shade(rows: readonly ResultRow[], by: Trait | undefined): (e: ResultRow) => string {
  const all = rows.map((e) => by?.of(e)).filter((v): v is number => typeof v === "number");
  const [min, max] = [Math.min(...all), Math.max(...all)];
  return (e) => {
    if (e.result?.diverged || e.result?.failed) return e.result.diverged ? "var(--warn)" : "var(--bad)";
    const v = by?.of(e);
    return typeof v !== "number" ? "var(--muted)" : `color-mix(in oklab, ${colorName(0)}, ${colorName(1)} ${max > min ? Math.round((100 * (v - min)) / (max - min)) : 50}%)`;
  };
}
