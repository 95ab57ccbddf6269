import "../../base";
import { signal } from "@preact/signals";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Experiment } from "../../api.gen";
import { Head } from "../../app/frame";
import { useKeys } from "../../lib/keys";
import { t, type Text } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { kept } from "../../lib/keep";
import { go, place, setQuery } from "../../lib/router";
import { zone } from "../../lib/search";
import { actions, cancel, compare } from "../../actions/experiments";
import { most, useList } from "../../live/lists";
import { experiments, me } from "../../live/live";
import { useParameters } from "../../live/parameters";
import { sweepPage } from "../../live/sweeps";
import type { Status } from "../../parts/badge";
import { Empty } from "../../parts/empty";
import { MenuButton } from "../../parts/menu";
import { metricNames } from "../../parts/result";
import { countsOf } from "../../parts/sweep";
import { Skeleton } from "../../parts/skeleton";
import { Table, type Key } from "../../parts/table";
import { toast } from "../../parts/toast";
import { Views } from "../../parts/views";
import { Why } from "../../parts/why";
import { columnsOf, isCompact, pocket, type Context } from "./columns";
import { useNewFailures } from "./failures";
import { drag, lifted, Lifted, lineup, release, step } from "./lift";
import { Picked } from "./picked";
import { flat, folded, since, sorted, usual, type Row } from "./rows";
import { complete, sweepActions, SweepHead, type Known } from "./sweep";

const unfinished: Status[] = ["running", "pending", "held"];
const finished: Status[] = ["completed", "failed", "cancelled"];

const tabs: Array<{ states: Status[]; text: Text }> = [
  { states: unfinished, text: "queue.now" },
  { states: ["pending"], text: "status.pending" },
  { states: ["running"], text: "status.running" },
  ...finished.map((s) => ({ states: [s], text: `status.${s}` as const })),
  { states: [], text: "all" },
];

/** The user's default columns. Columns in the URL take precedence. */
const defaultColumns = kept<string[]>("queue-columns", ["project", "owner", "gpus"]);
const selected = signal<ReadonlySet<Key>>(new Set());

/**
 * The query that a saved view stores: state, filters, sort order and columns, always in this order.
 */
function view(columns: readonly string[]): string {
  const query = new URLSearchParams();
  for (const name of ["state", "find", "mine", "sweep", "sort"]) {
    const word = place.value.searchParams.get(name);
    if (word) query.set(name, word);
  }
  query.set("columns", columns.join() || "none");
  return `?${query}`;
}

/** The URL of this page with changed parameters. null removes a parameter. */
function address(changes: Record<string, string | null>): string {
  const query = new URLSearchParams(place.value.search);
  for (const [name, word] of Object.entries(changes)) {
    if (word === null) query.delete(name);
    else query.set(name, word);
  }
  return query.size ? `/queue?${query}` : "/queue";
}

export default function Queue() {
  const query = place.value.searchParams;
  const state = query.get("state");
  const find = query.get("find") ?? "";
  const sort = query.get("sort") ?? "";
  const mine = query.has("mine");
  const sweep = Number(/^\d{1,15}$/.exec(query.get("sweep") ?? "")?.[0] ?? 0);
  const unfoldedText = query.get("unfolded") ?? "";
  const unfolded = unfoldedText.split(",").filter(Boolean).map(Number);
  const columnsInURL = query.get("columns");
  const chosen = columnsInURL?.split(",") ?? defaultColumns.value;
  const [why, explain] = useState<number | null>(null);
  const user = me.value?.user ?? "";

  const open = useList("status=running,pending,held&sort=queue");
  const ended = useList("status=completed,failed,cancelled&sort=-id");
  const whole = open.whole && ended.whole;
  // The server answers searches, and the other filters until the page has all experiments.
  const filter = [find && `text=${encodeURIComponent(find)}${zone}`, mine && user && `user=${encodeURIComponent(user)}`, sweep && `sweep=${sweep}`].filter(Boolean).join("&");
  const fromServer = useList(find || (!whole && open.counts) ? filter : "", !!find);

  const all = useParameters(experiments.value, chosen);
  // Sort before filtering, so that each keystroke costs only one pass.
  const positions = useMemo(() => new Map(lineup.value.map((id, i) => [id, i + 1])), [lineup.value]);
  const ordered = useMemo(() => (sort ? sorted([...all.values()], sort) : usual([...all.values()], positions)), [all, sort, positions]);
  const sweeps = useMemo(() => Map.groupBy(ordered, (e) => e.sweep), [ordered]);
  const found = useMemo(() => {
    const matches = (e: Experiment) => !find || fromServer.ids?.has(e.id);
    return find || mine || sweep ? ordered.filter((e) => (!mine || e.user === user) && (!sweep || (e.sweep ?? e.id) === sweep) && matches(e)) : ordered;
  }, [ordered, find, fromServer.ids, user, mine, sweep]);
  const counted = useMemo(() => {
    const { stopped = 0, cancelled = 0, paused = 0, pending = 0, unreachable = 0, running = 0, ...others } = countsOf(found);
    return { ...others, cancelled: cancelled + stopped, pending: pending + paused, running: running + unreachable }; // each pair shares one tab
  }, [found]);
  const counts: Partial<Record<string, number>> = (!whole && (filter ? fromServer.counts : open.counts)) || counted;
  const count = (of: readonly Status[]) => (of.length ? of : [...unfinished, ...finished]).reduce((n, s) => n + (counts[s] ?? 0), 0);

  // If no tab is selected, show all states for a sweep, and for a search that matches only finished
  // experiments.
  const findsOnlyFinished = find && !count(unfinished) && count(finished);
  const defaultStates = sweep || findsOnlyFinished ? [] : unfinished;
  const states = state?.split(",").filter((s): s is Status => s !== "all") ?? defaultStates;
  const listed = useMemo(() => (states.length ? found.filter((e) => states.includes(e.status)) : found), [found, states.join()]);
  const folds = !sort && !find && !sweep; // searching or sorting shows individual experiments
  const rows = useMemo(() => (folds ? folded(listed, unfolded) : flat(listed)), [listed, folds, unfoldedText]);
  const fresh = useNewFailures(all, states.join() === "failed");
  const failures = useMemo(() => found.filter(fresh).length, [found, fresh]);
  const picked = useMemo(() => listed.filter((e) => selected.value.has(e.id)), [listed, selected.value]);
  const swept = useMemo(() => new Set(found.slice(0, 500).flatMap((e) => Object.keys(e.params))), [found]);
  const extra = useMemo(() => [...new Set(found.slice(0, 500).flatMap((e) => [...Object.keys(e.params), ...metricNames(e)]))].sort().slice(0, 30), [found]);

  const sweepOf = (id: number): Known => ({ id, all: sweeps.get(id) ?? [] });
  const unfold = (r: Row, on = !unfolded.includes(r.e.sweep!)) => {
    if (r.members) setQuery({ unfolded: [...unfolded.filter((id) => id !== r.e.sweep), ...(on ? [r.e.sweep] : [])].join() });
  };
  const context: Context = {
    chosen, extra, swept, positions, waiting: !states.length || states.includes("pending"), inOrder: !sort, fresh, explain, sweep: (r) => sweepOf(r.e.sweep!), unfolded, toggle: unfold,
  };
  const toggle = (id: string) => {
    const next = chosen.includes(id) ? chosen.filter((x) => x !== id) : [...chosen, id];
    if (columnsInURL === null) defaultColumns.value = next;
    else setQuery({ columns: next.join() || "none" });
  };
  const onlyMine = () => setQuery({ mine: mine ? null : "1" });
  useKeys([
    { keys: "/", text: "keys.filter", run: () => document.querySelector<HTMLInputElement>(".bar-top input")?.focus() },
    { keys: "m", text: "queue.keys.mine", run: onlyMine },
  ]);
  // Not all tabs fit on a phone.
  useLayoutEffect(() => document.querySelector(".queue-top .tabs [aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" }), [states.join()]);
  const membersOf = async (r: Row) => (r.members ? (await complete(sweepOf(r.e.sweep!), whole)).all : [r.e]);
  const explained = why === null ? undefined : all.get(why);

  return (
    <>
      <Head title={t("nav.queue")} help="runs#in-the-web-ui" />
      <div class="body whole">
        <div class="bar-top queue-top">
          <nav class="tabs" aria-label={t("queue.states")}>
            {tabs.map((tab) => (
              <a key={tab.text} href={address({ state: tab.states === unfinished && !find && !sweep ? null : tab.states.join() || "all" })} aria-current={states.join() === tab.states.join() ? "page" : undefined}>
                {t(tab.text)} <small>{number(count(tab.states))}</small>
                {tab.text === "status.failed" && states.join() !== "failed" && failures > 0 && <small class="bad">▲ {t("queue.new", { n: number(failures) })}</small>}
              </a>
            ))}
          </nav>
          <div class="tools">
            <input type="search" aria-label={t("queue.find")} placeholder={t("queue.find")} value={find} onInput={(e) => setQuery({ find: e.currentTarget.value })} />
            <button type="button" aria-pressed={mine} onClick={onlyMine}>{t("queue.mine")}</button>
            <MenuButton class="wide-only" label={t("columns")} items={() => [
              ...(["project", "owner", "gpus", "priority", "duration"] as const).map((id) => ({ text: t(`queue.${id}`), on: chosen.includes(id), run: () => toggle(id) })),
              "-",
              // Below the name, these have no header to click.
              ...(isCompact(context) ? (["project", "owner", "age"] as const) : []).map((id) => ({ text: t("queue.sort", { name: t(id === "age" ? id : `queue.${id}`) }), on: sort === id, run: () => setQuery({ sort: sort === id ? null : id }) })),
              "-",
              ...extra.map((id) => ({ text: id, on: chosen.includes(id), run: () => toggle(id) })),
            ]}>{t("columns")}</MenuButton>
            <Views of="queue" query={view(chosen)} />
          </div>
        </div>
        {sweep > 0 && <SweepHead of={sweepOf(sweep)} whole={whole || (fromServer.whole && !find && !mine)} leave={address({ sweep: null })} />}
        {!whole && listed.length >= most && <p class="bar-top muted">{t("queue.older", { n: number(most) })}</p>}
        <Table key={state} label={t("nav.queue")} columns={columnsOf(context)} rows={rows} id={(r) => r.key} high={36} sort={sort} onSort={(s) => setQuery({ sort: s })}
          searching={!!find && !fromServer.counts} selected={selected} members={(r) => (r.members ?? [r.e]).map((e) => e.id)}
          open={(r) => (r.members ? unfold(r) : go(`/runs/${r.e.id}`))}
          menu={(r) => (r.members ? complete(sweepOf(r.e.sweep!), whole).then((of) => sweepActions(of, r)) : actions(selected.value.has(r.e.id) && picked.length > 1 ? picked : [r.e]))}
          keys={[
            { keys: "c", text: "cancel", run: async (r) => cancel((picked.length ? picked : await membersOf(r)).filter((e) => !e.ended_at)) },
            { keys: "w", text: "queue.keys.why", run: (r) => r.e.hidden || explain(r.e.id) },
            { keys: "v", text: "compare", run: (r) => (picked.length > 1 ? compare(picked) : r.members && !r.e.hidden ? go(sweepPage(r.e.project, r.e.sweep!)) : toast(t("queue.compare.how"))) },
            { keys: "ArrowRight", text: "queue.keys.unfold", run: (r) => unfold(r, true) },
            { keys: "ArrowLeft", text: "queue.keys.fold", run: (r) => unfold(r, false) },
            { keys: "Alt+ArrowUp", text: "queue.keys.up", run: (r) => step(r, rows, -1) },
            { keys: "Alt+ArrowDown", text: "queue.keys.down", run: (r) => step(r, rows, 1) },
          ]}
          drag={{ over: (r, at) => drag(r, rows, at), end: release }} lifted={lifted.value}
          phone={{ high: 62, cell: (r) => pocket(r, context) }}
          empty={open.counts === null || ((whole ? find : filter) && !fromServer.counts) ? <Skeleton rows={8} /> : <Nothing filtered={!!(filter || state)} count={count} found={found} />} />
        <Lifted />
        {picked.length > 0 && lifted.value === undefined && <Picked list={picked} close={() => (selected.value = new Set())} />}
      </div>
      {explained && <Why experiment={explained} close={() => explain(null)} />}
    </>
  );
}

/** The empty state, with links to the non-empty tabs. */
function Nothing({ filtered, count, found }: { filtered: boolean; count: (of: readonly Status[]) => number; found: readonly Experiment[] }) {
  if (filtered) {
    const elsewhere = [...unfinished, ...finished].filter((s) => count([s]));
    return (
      <Empty title={t(elsewhere.length ? "queue.none.here" : "queue.none")}>
        <p class="row">
          {elsewhere.map((s) => <a key={s} class="button" href={address({ state: s === "held" ? unfinished.join() : s })}>{t(`count.${s}`, { n: number(count([s])) })} →</a>)}
          <a class="button" href="/queue">{t("clear")}</a>
        </p>
      </Empty>
    );
  }
  const midnight = new Date().setHours(0, 0, 0, 0);
  const today = found.filter((e) => (e.status === "completed" || e.status === "failed") && since(e) >= midnight).length;
  return (
    <Empty title={t("queue.empty")}>
      <p class="muted">{t("queue.empty.text")}</p>
      <a class="button main" href="/execute">{t("queue.empty.go")}</a>
      <p class="today">{today > 0 && <a href={`/queue?state=completed,failed&find=${encodeURIComponent("ended=today")}`}>{t("queue.today", { n: number(today) })} →</a>}</p>
    </Empty>
  );
}
