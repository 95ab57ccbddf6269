import "../../base";
import { signal, type Signal } from "@preact/signals";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Detail, Experiment, Project as Summary, ProjectsAnswer, Queue } from "../../api.gen";
import { Head } from "../../app/frame";
import { Charts, type Run } from "../../charts/charts";
import { colorName } from "../../charts/colors";
import { Parallel, readSettings, within } from "../../charts/parallel";
import { Sign } from "../../charts/readout";
import { csv, save } from "../../charts/save";
import { t } from "../../i18n/i18n";
import { age, bytes, number, value, when } from "../../lib/format";
import { get } from "../../lib/http";
import { narrow } from "../../lib/media";
import { go, place, setQuery } from "../../lib/router";
import { zone } from "../../lib/search";
import { bulk, change, retag } from "../../actions/change";
import { deleteFiles, hasFiles } from "../../actions/experiments";
import { anew, experiments, take } from "../../live/live";
import { Badge, Counts } from "../../parts/badge";
import { ask, Dialog } from "../../parts/dialog";
import { Empty } from "../../parts/empty";
import { MenuButton, type Item } from "../../parts/menu";
import { Refusal } from "../../parts/said";
import { Table, type Column, type Key } from "../../parts/table";
import { Views } from "../../parts/views";
import { Readers } from "./readers";
import { drives, keyTraits, metricTraits, order, show, spread, useDifferences, word, type Cell, type Trait } from "./values";

/** How many runs the page takes; beyond, it says so. */
const most = 3000;

/** The runs of a project that match a search, kept as new as the cluster's news. */
function useRuns(project: string, text: string): { rows: readonly Experiment[]; all: number; error: unknown; loading: boolean } {
  const [found, set] = useState<{ ids: ReadonlySet<number>; all: number; of: string } | null>(null);
  const [error, fail] = useState<unknown>(null);
  const live = experiments.value;
  const mine = useMemo(() => [...live.values()].filter((e) => e.project === project && !e.hidden), [live, project]);
  const fresh = text ? mine.reduce((sum, e) => sum + e.index, 0) : mine.length; // a search must be asked again when anything changed
  const query = `project=${encodeURIComponent(project)}&text=${encodeURIComponent(text)}&limit=1000${zone}`;
  useEffect(() => {
    const stop = new AbortController();
    const soon = setTimeout(async () => {
      try {
        const ids = new Set<number>();
        let all = 0;
        for (let next = "", first = true; (first || next) && ids.size < most; first = false) {
          const page: Queue = await get<Queue>(`/api/queue?${query}${next && `&cursor=${encodeURIComponent(next)}`}`, stop.signal);
          take(page.experiments);
          for (const e of page.experiments ?? []) ids.add(e.id);
          all = Object.values(page.counts).reduce((sum, n) => sum + n, 0);
          next = page.next;
        }
        set({ ids, all, of: query });
        fail(null);
      } catch (e) {
        if (!stop.signal.aborted) fail(e);
      }
    }, found ? 250 : 0);
    return () => {
      clearTimeout(soon);
      stop.abort();
    };
  }, [query, anew.value, fresh]);
  const rows = useMemo(() => mine.filter((e) => found?.ids.has(e.id)), [mine, found]);
  return { rows, all: found?.all ?? 0, error, loading: !found && !error };
}

/** A project: its runs with what tells them apart, one by one or in groups. All that is chosen stands in the address. */
export default function Project({ args: [name = ""] }: { args: string[] }) {
  const query = place.value.searchParams;
  const text = query.get("text") ?? "";
  const { rows, all, error, loading } = useRuns(name, text);
  const [summary, summarize] = useState<Summary | null>(null);
  const selected = useMemo(() => signal<ReadonlySet<Key>>(new Set()), [name]);
  const lit = useMemo(() => signal<Key | null>(null), [name]);
  const [readers, showReaders] = useState(false);
  const [noted, note] = useState<Noted | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    // Out of the list of all: a name with a slash fits into no path.
    get<ProjectsAnswer>("/api/projects", stop.signal).then((a) => summarize(a.projects?.find((p) => p.name === name) ?? null), () => {});
    return () => stop.abort();
  }, [name, rows]);

  const ids = useMemo(() => rows.map((e) => e.id).sort((a, b) => a - b), [rows.length, rows[0]?.id, text]);
  const differences = useDifferences(ids);
  const traits = useMemo(() => [...keyTraits(differences), ...metricTraits(rows, (how, x) => (how === "last" ? x : t(`projects.${how}`, { name: x })))], [differences, rows]);
  const metric = summary?.metric ? `${summary.goal === "min" ? "min" : "max"}:${summary.metric}` : traits.find((x) => x.metric)?.id ?? "";
  const chosen = query.get("columns")?.split(" ").map(decodeURIComponent) ?? usual(traits, metric);
  const shown = chosen.flatMap((id) => traits.find((x) => x.id === id) ?? []);
  const group = traits.find((x) => x.id === query.get("group"));
  const settings = readSettings(query.get("axes"));
  const axes = query.get("view") === "parallel" ? shown : [];
  const taken = axes.length > 1 ? within(rows, axes, settings) : rows;
  const sort = query.get("sort") ?? "-id";
  const sorted = useMemo(() => sortRows(taken, traits, sort), [taken, traits, sort]);
  const compare = (list: readonly Experiment[]) => go(`/compare?id=${list.map((e) => e.id).join(",")}${group ? `&group=${encodeURIComponent(group.id)}` : ""}`);
  const marked = sorted.filter((e) => selected.value.has(e.id));

  const columns: Column<Experiment>[] = [
    { id: "id", name: "#", width: "64px", sorts: true, cell: (e) => <a href={`/runs/${e.id}`}>#{e.id}</a> },
    { id: "name", name: t("projects.run"), sorts: true, cell: (e) => <>{e.name} {(e.tags ?? []).map((x) => <span key={x} class="tag">{x}</span>)}</> },
    { id: "status", name: t("state"), width: "106px", sorts: true, cell: (e) => <Badge status={e.status} /> },
    ...shown.map((x): Column<Experiment> => ({ id: x.id, name: x.name, sorts: true, end: x.metric, cell: (e) => <span class={best(x, e, summary) ? "best" : ""}>{show(x.of(e), x.metric)}</span> })),
    { id: "created", name: t("age"), width: "80px", end: true, sorts: true, cell: (e) => <span class="muted">{age(e.created_at)}</span> },
  ];
  return (
    <>
      <Head title={name} help="results" sum={summary && <><Counts counts={summary.counts} /> {summary.best && <a href={`/runs/${summary.best.experiment}`}>{t("projects.bestis", { metric: summary.metric, value: value(summary.best.value) })}</a>}</>}>
        {summary && name !== "default" && <button type="button" onClick={() => showReaders(true)}>{t(summary.private ? "readers.private" : "readers")}</button>}
      </Head>
      <div class="sieve">
        <input type="search" placeholder={t("projects.search")} title={t("projects.grammar")} aria-label={t("projects.search")} value={text} onInput={(e) => setQuery({ text: e.currentTarget.value })} />
        <label>{t("projects.group")}
          <select value={group?.id ?? ""} onChange={(e) => setQuery({ group: e.currentTarget.value })}>
            <option value="">{t("projects.nogroup")}</option>
            {traits.filter((x) => !x.metric).map((x) => <option key={x.id} value={x.id}>{x.name}</option>)}
          </select>
        </label>
        <button type="button" aria-pressed={axes.length > 0} onClick={() => setQuery({ view: axes.length > 0 ? null : "parallel" })}>{t("projects.parallel")}</button>
        <MenuButton label={t("columns")} items={() => columnMenu(traits, chosen)}>{t("columns")}</MenuButton>
        {summary && <MenuButton label={t("projects.goal")} items={() => goals(summary, summarize)}>{summary.metric ? `${summary.metric} ${summary.goal === "min" ? "↓" : "↑"}` : t("projects.goal")}</MenuButton>}
        <Views of={name} query={place.value.search} />
        <span class="space" />
        {marked.length > 0 && <MenuButton label={t("projects.marked", { n: marked.length })} items={() => markedMenu(marked)}>{t("projects.marked", { n: marked.length })}</MenuButton>}
        <button type="button" class={marked.length > 1 ? "main" : ""} disabled={sorted.length < 2} onClick={() => compare(marked.length > 0 ? marked : sorted)}>{t("projects.compare", { n: marked.length || Math.min(sorted.length, 100) })}</button>
        {summary && <MenuButton label={t("files.keep")} items={() => keeps(summary, summarize)}>{t("files.keep.is", { size: bytes(summary.disk_bytes), keep: keepWord(summary.keep || summary.keep_default) })}</MenuButton>}
        <MenuButton label={t("more")} items={() => [
          { text: t("projects.csv"), run: () => saveRuns(name, sorted, traits) },
          summary && { text: t("projects.about"), run: () => note({ title: name, at: `/api/projects/${encodeURIComponent(name)}`, was: summary, done: (s) => summarize(s as Summary) }) },
        ]} />
      </div>
      {(summary?.notes || !!summary?.tags?.length) && <p class="remark">{(summary.tags ?? []).map((x) => <span key={x} class="tag">{x}</span>)} {summary.notes}</p>}
      {summary?.expiring && <p class="remark warn" role="status">{t("files.expiring", { when: when(summary.expiring.at), n: number(summary.expiring.runs), size: bytes(summary.expiring.bytes) })} {t("files.keep.how")}</p>}
      {(all > rows.length && rows.length >= most || taken.length < rows.length) && <p class="remark muted">{t("projects.some", { shown: number(taken.length), all: number(all) })}</p>}
      {axes.length > 0 && <div class="above"><Parallel rows={rows} id={(e) => e.id} dimensions={axes} settings={settings} lit={lit} paint={shade(rows, traits.find((x) => x.id === metric))}
        set={(id, s) => setQuery({ axes: JSON.stringify({ ...settings, [id]: s ?? {} }) })} /></div>}
      {group && !loading && <div class="body compare"><Groups rows={sorted} by={group} shown={shown.filter((x) => x.metric)} metric={metric} down={summary?.goal !== "min"} compare={compare} /></div>}
      {!group && <div class="body whole">
        {loading ? <div aria-busy="true" /> : (
          <Table label={t("projects.runs", { name })} columns={columns} rows={sorted} id={(e) => e.id} sort={sort} onSort={(s) => setQuery({ sort: s })} selected={selected as Signal<ReadonlySet<Key>>}
            open={(e) => go(`/runs/${e.id}`)} menu={(e) => [
              { text: t("open"), run: () => go(`/runs/${e.id}`) },
              { text: t("tagsandnotes"), run: () => void get<Detail>(`/api/queue/${e.id}`).then((was) => note({ title: `#${e.id} ${e.name}`, at: `/api/queue/${e.id}`, was })) },
              { text: t("projects.same"), run: () => compare(sorted.filter((x) => x.sweep !== null && x.sweep === e.sweep)), off: e.sweep === null ? t("projects.alone") : "" },
            ]}
            phone={{ high: 72, cell: (e) => <div class="twoline"><span class="row"><b>#{e.id} {e.name}</b><span class="space" /><Badge status={e.status} /></span><span class="row muted">{shown.map((x) => `${x.name} ${show(x.of(e), x.metric)}`).join(" · ")}</span></div> }}
            empty={<Empty title={error ? <Refusal error={error} silent={t("charts.silent")} /> : (text ? t("projects.nomatch", { word: text }) : t(all > 0 ? "readers.hidden" : "projects.norun"))}>{text && <button type="button" onClick={() => setQuery({ text: null })}>{t("projects.clear")}</button>}</Empty>} />
        )}
      </div>}
      {readers && summary && <Readers of={summary} done={summarize} close={() => showReaders(false)} />}
      {noted && <Notes of={noted} close={() => note(null)} />}
    </>
  );
}

/** What is shown until somebody chooses: some keys that differ, and what the project is measured by. */
function usual(traits: readonly Trait[], metric: string): string[] {
  const keys = traits.filter((x) => !x.metric && !/(^|\.)(run_?name|name|command)$/.test(x.id)).slice(0, 5);
  const others = traits.filter((x) => x.id.startsWith("last:") && !drives(x.id) && x.id.slice(5) !== metric.replace(/^\w+:/, "")).slice(0, metric ? 2 : 3);
  return [...keys.map((x) => x.id), ...(metric ? [metric] : []), ...others.map((x) => x.id)];
}

function sortRows(rows: readonly Experiment[], traits: readonly Trait[], sort: string): Experiment[] {
  const down = sort.startsWith("-");
  const id = sort.replace(/^-/, "");
  const trait = traits.find((x) => x.id === id);
  const of = trait?.of ?? ((e: Experiment): Cell => (id === "created" ? Date.parse(e.created_at) : id === "name" ? e.name : id === "status" ? e.status : e.id));
  return [...rows].sort((a, b) => order(of(a), of(b), down) || b.id - a.id);
}

function best(x: Trait, e: Experiment, s: Summary | null): boolean {
  return s?.best?.experiment === e.id && x.id.split(":")[1] === s.metric;
}

/** Colours runs from one end to the other by their value of a metric. */
function shade(rows: readonly Experiment[], by: Trait | undefined): (e: Experiment) => string {
  const all = rows.map((e) => by?.of(e)).filter((v): v is number => typeof v === "number");
  const [min, max] = [Math.min(...all), Math.max(...all)];
  return (e) => {
    const v = by?.of(e);
    return typeof v !== "number" ? "var(--muted)" : `color-mix(in oklab, ${colorName(0)}, ${colorName(1)} ${max > min ? Math.round((100 * (v - min)) / (max - min)) : 50}%)`;
  };
}

function columnMenu(traits: readonly Trait[], chosen: readonly string[]): Item[] {
  const flip = (id: string) => setQuery({ columns: (chosen.includes(id) ? chosen.filter((x) => x !== id) : [...chosen, id]).map(encodeURIComponent).join(" ") });
  const item = (x: Trait): Item => ({ text: x.name, on: chosen.includes(x.id), run: () => flip(x.id) });
  return [...traits.filter((x) => !x.metric).map(item), "-", ...traits.filter((x) => x.metric).map(item)];
}

/** By what the project's runs are compared, for everybody. */
function goals(s: Summary, done: (s: Summary) => void): Item[] {
  const set = async (metric: string, goal: string) => {
    const next = await change<Summary>("PATCH", `/api/projects/${encodeURIComponent(s.name)}`, { metric, goal });
    if (next) done(next);
  };
  return (s.metrics ?? []).flatMap((m): Item[] => [
    { text: t("projects.max", { name: m }), on: s.metric === m && s.goal === "max", run: () => set(m, "max") },
    { text: t("projects.min", { name: m }), on: s.metric === m && s.goal === "min", run: () => set(m, "min") },
  ]);
}

function keepWord(keep: string): string {
  const days = /^(\d+)d$/.exec(keep)?.[1];
  return days ? t("files.keep.days", { n: number(Number(days)) }) : keep === "forever" ? t("files.keep.forever") : keep;
}

/** How long files are kept after the end of a run. */
function keeps(s: Summary, done: (s: Summary) => void): Item[] {
  const set = async (keep: string) => {
    const sure = keep === "forever" || (await ask({ title: t("files.keep"), text: t("files.keep.ask"), yes: t("save") }));
    const next = sure && (await change<Summary>("PATCH", `/api/projects/${encodeURIComponent(s.name)}`, { keep }));
    if (next) done(next);
  };
  return [
    { text: t("files.keep.default", { keep: keepWord(s.keep_default) }), on: !s.keep, run: () => set("default") },
    ...["30d", "90d", "180d", "365d", "forever"].map((keep) => ({ text: keepWord(keep), on: s.keep === keep, run: () => set(keep) })),
  ];
}

function markedMenu(marked: readonly Experiment[]): Item[] {
  const ids = marked.map((e) => e.id);
  const open = marked.filter((e) => e.status === "pending" || e.status === "running" || e.status === "held").length;
  const ended = marked.filter((e) => e.status === "failed" || e.status === "cancelled").length;
  return [
    { text: t("projects.cancel", { n: open }), run: () => bulk("cancel", ids), off: open === 0 ? t("projects.noneopen") : "", bad: true },
    { text: t("files.delete"), run: () => deleteFiles(marked.filter(hasFiles)), off: marked.some(hasFiles) ? "" : t("files.none"), bad: true },
    { text: t("projects.retry", { n: ended }), run: () => bulk("retry", ids), off: ended === 0 ? t("projects.noneended") : "" },
  ];
}

function saveRuns(project: string, rows: readonly Experiment[], traits: readonly Trait[]): void {
  const head = ["id", "name", "status", "user", "tags", "created", "started", "ended", "node", ...traits.map((x) => x.name)];
  save(`${project}.csv`, new Blob(["\ufeff", csv([head, ...rows.map((e) => [
    e.id, e.name, e.status, e.user, (e.tags ?? []).join(" "), e.created_at, e.started_at, e.ended_at, e.node, ...traits.map((x) => x.of(e)),
  ])])], { type: "text/csv" }));
}

/** Something that people may say things of: a run, or the project. */
interface Noted {
  title: string;
  at: string;
  was: { tags: readonly string[] | null; notes: string };
  done?: (answer: unknown) => void;
}

function Notes({ of, close }: { of: Noted; close: () => void }) {
  return (
    <Dialog title={of.title} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        const data = new FormData(e.currentTarget);
        const tags = (data.get("tags") as string).split(/[,\s]+/).filter(Boolean);
        void change("PATCH", of.at, { ...(data.get("notes") !== of.was.notes && { notes: data.get("notes") }), ...retag(of.was.tags, tags) }).then((answer) => {
          if (!answer) return;
          of.done?.(answer);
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

interface Group { name: string; rows: Experiment[] }

/** Runs in groups by one key: mean, spread and number of each metric on one scale, and the mean curves. */
function Groups({ rows, by, shown, metric, down, compare }: { rows: readonly Experiment[]; by: Trait; shown: readonly Trait[]; metric: string; down: boolean; compare: (list: readonly Experiment[]) => void }) {
  const all = new Map<string, Group>();
  for (const e of rows) {
    const name = show(by.of(e), false) || "–";
    all.set(name, { name, rows: [...(all.get(name)?.rows ?? []), e] });
  }
  const main = shown.find((x) => x.id === metric) ?? shown[0];
  const of = (g: Group, x: Trait) => spread(g.rows.map(x.of));
  const groups = [...all.values()].sort((a, b) => (main ? order(of(a, main).n ? of(a, main).mean : null, of(b, main).n ? of(b, main).mean : null, down) : order(a.name, b.name, false)));
  const columns: Column<Group>[] = [
    { id: "name", name: by.name, width: shown.length > 2 ? "14%" : "22%", cell: (g) => <><Sign color={groups.indexOf(g)} /> <b>{word(g.name)}</b></> },
    { id: "n", name: "n", width: "60px", end: true, cell: (g) => number(g.rows.length) },
    ...shown.flatMap((x): Column<Group>[] => {
      const ends = groups.map((g) => of(g, x)).filter((s) => s.n > 0).flatMap((s) => [s.mean - s.deviation, s.mean + s.deviation]);
      return [{ id: x.id, name: x.name, cell: (g) => {
        const s = of(g, x);
        if (s.n === 0) return <span class="muted">–</span>;
        return <span class="spread"><Whisker s={s} from={Math.min(...ends)} to={Math.max(...ends)} /><b>{value(s.mean)}</b> <span class="muted">{s.n > 1 && `± ${Number(s.deviation.toPrecision(2))}`}{s.n < g.rows.length && ` (n = ${s.n})`}</span></span>;
      } }];
    }),
  ];
  const drawn = groups.flatMap((g, color) => g.rows.map((e) => ({ e, g, color }))).filter(({ e }) => e.attempt > 0);
  const every = Math.ceil(drawn.length / 100);
  const runs = useMemo(() => drawn.filter((_, i) => i % every === 0)
    .map(({ e, g, color }): Run => ({ id: e.id, name: `#${e.id}`, color, running: e.status === "running", start: e.started_at, group: `${by.name} ${g.name}` })), [drawn.map(({ e, color }) => `${e.id} ${e.status} ${color}`).join()]);
  return (
    <>
      <div class="groups" style={{ height: `${groups.length * (narrow.value ? 72 : 38) + 33}px` }}>
        <Table label={t("projects.groups", { name: by.name })} columns={columns} rows={groups} id={(g) => g.name} high={38} open={(g) => (g.rows.length > 1 ? compare(g.rows) : go(`/runs/${g.rows[0]!.id}`))}
    phone={{ high: 72, cell: (g) => <div class="twoline"><span class="row"><b>{g.name}</b><span class="space" /><span class="muted">n = {g.rows.length}</span></span>{main && <span>{main.name} <b>{value(of(g, main).mean)}</b> ± {value(of(g, main).deviation)}</span>}</div> }} />
      </div>
      {drawn.length > runs.length && <p class="warn">{t("projects.drawn", { shown: runs.length, all: number(drawn.length) })}</p>}
      {runs.length > 0 && <Charts runs={runs} grouped />}
    </>
  );
}

/** A mean with one standard deviation to each side, on a scale that all groups share. */
function Whisker({ s, from, to }: { s: { mean: number; deviation: number }; from: number; to: number }) {
  const x = (v: number) => (to > from ? 4 + ((v - from) / (to - from)) * 92 : 50);
  return (
    <svg class="whisker" width="100" height="14" aria-hidden="true">
      <line x1={x(s.mean - s.deviation)} x2={x(s.mean + s.deviation)} y1="7" y2="7" />
      <circle cx={x(s.mean)} cy="7" r="3.5" />
    </svg>
  );
}
