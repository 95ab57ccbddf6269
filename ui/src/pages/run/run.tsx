import "../../base";
import { useEffect, useState } from "preact/hooks";
import type { Changed, Detail, Located, Metrics } from "../../api.gen";
import { Head } from "../../app/frame";
import { useKeys } from "../../lib/keys";
import { t, type Text } from "../../i18n/i18n";
import { it } from "../../i18n/inside";
import { st } from "../../i18n/slicing";
import { duration, now, percent, when } from "../../lib/format";
import { Refused, get } from "../../lib/http";
import { go, place, setQuery } from "../../lib/router";
import { shownName } from "../../lib/label";
import { deleteCheckpoints } from "../../actions/checkpoints";
import { deleteFiles, hasFiles } from "../../actions/experiments";
import { change } from "../../actions/change";
import { reserved } from "../../actions/experiments";
import { moveToProject, rename } from "../../actions/organize";
import { changeTimeLimit, retryWithTimeLimit } from "../../actions/timelimit";
import { anew, devices, experiments, me, take } from "../../live/live";
import { useRead } from "../../live/read";
import { logFiles } from "../../log/files";
import { LogView } from "../../log/view";
import { Gallery } from "../../media/gallery";
import { Act } from "../../parts/act";
import { Badge, shownStatus } from "../../parts/badge";
import { copy } from "../../parts/copy";
import { ask } from "../../parts/dialog";
import { Empty } from "../../parts/empty";
import { Left } from "../../parts/estimate";
import { Icon } from "../../parts/icon";
import { MenuButton } from "../../parts/menu";
import { Ended, Said } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Bar } from "../../parts/spark";
import { toast } from "../../parts/toast";
import { BestCheckpoint, useBest } from "./best";
import { ConditionLine, Diagnosis } from "./conditions";
import { Config } from "./config";
import { Files } from "./files";
import { Overview } from "./overview";
import { MainValues, withLiveValues } from "./results";
import { debug, mayNotSubmit, Shell } from "./shell";
import { RetryWith, RunAFix } from "./retry";
import { EarlierOutput, PauseNotices, type Controls } from "./slicing";
import { System } from "./system";
import { Reason } from "./waiting";
import { runTime, sweepAddress, where } from "./words";

const tabs = ["overview", "log", "media", "config", "files", "system", "shell"] as const;
type Tab = (typeof tabs)[number];

/** How often a run that goes on is asked how far it is, in milliseconds; changes of its state come by themselves. */
const pace = 5000;

/** Everything about a run: what is known of it, and the newer news of the cluster over that. */
function useRun(id: number): { run: Detail | null; error: number; refresh: () => void } {
  const [run, set] = useState<Detail | null>(null);
  const [error, fail] = useState(0); // the status of a refusal
  const [round, setRound] = useState(0);
  const live = experiments.value.get(id);
  useEffect(() => {
    const stop = new AbortController();
    let timer = 0;
    const look = async () => {
      try {
        if (!document.hidden) {
          const d = await get<Detail>(`/api/queue/${id}`, stop.signal);
          set(d);
          take([d]);
          fail(0);
          if (d.status !== "running" && d.status !== "pending") return;
        }
      } catch (e) {
        if (stop.signal.aborted) return;
        if (e instanceof Refused && (e.status === 404 || e.status === 403)) {
          set(null);
          fail(e.status);
          return;
        }
      }
      timer = setTimeout(() => void look(), pace);
    };
    void look();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [id, live?.index, anew.value, round]);
  const known = run?.id === id ? run : null;
  // An event's result row may be partial, so the complete one stays until the next response.
  const newer = known && live && live.index > known.index ? { ...known, ...live, label: live.label ?? "", conditions: live.conditions ?? null, result: known.result } : known;
  // Estimates change without a new index. The live ones are those that the lists show.
  return { run: newer && live ? { ...newer, expected_start: live.expected_start, expected_end: live.expected_end } : newer, error, refresh: () => setRound((n) => n + 1) };
}

/** One experiment: /runs/981, with the tab and the attempt in the query and a line of the log behind the #. */
export default function Run({ args }: { args: string[] }) {
  const id = Number(args[0]);
  const { run, error, refresh } = useRun(id);
  useKeys([
    { keys: "[", text: "run.previous", run: () => id > 1 && go(`/runs/${id - 1}${place.value.search}`) },
    { keys: "]", text: "run.next", run: () => go(`/runs/${id + 1}${place.value.search}`) },
    ...tabs.map((x, i) => ({ keys: String(i + 1), text: `run.${x}` as Text, run: () => open(x) })),
  ]);
  if (!run) {
    return (
      <>
        <Head title={`#${args[0]}`} />
        <div class="body" aria-busy={!error}>{!error ? <Skeleton rows={8} /> : <Empty title={error === 403 ? t("readers.hidden") : t("run.missing", { id: args[0]! })}><a class="button main" href="/queue">{t("nav.queue")}</a></Empty>}</div>
      </>
    );
  }
  return <Loaded stored={run} refresh={refresh} />;
}

/** The poll interval for the curves of a running experiment, in milliseconds. */
const curvePace = 4000;

/** Loaded is the page of a run that exists. Its head and its overview share one list of curves. */
function Loaded({ stored, refresh }: { stored: Detail; refresh: () => void }) {
  const { id } = stored;
  const known = useRead<Metrics>(`/api/queue/${id}/metrics?points=0`, stored.status === "running" ? curvePace : 0, [stored.status, stored.attempt]);
  const run = withLiveValues(stored, known.answer);
  const goal = (run.result ?? run.trainings?.at(-1)?.result)?.ranking.metric ?? "";
  const query = place.value.searchParams;
  const asked = query.get("tab") as Tab;
  const tab = /^#(L\d|error)/.test(place.value.hash) ? "log" : tabs.includes(asked) ? asked : "overview";
  const attempt = Math.min(Number(query.get("attempt")) || run.attempt, run.attempt);
  const chosen = attempt < run.attempt ? attempt : 0; // else curves and media are those of all attempts together
  const rank = Math.min(Number(query.get("rank")) || 0, Math.max(0, run.spec.nodes - 1));
  const controls: Controls = { run, off: whyNotChange(run), refresh };
  const best = useBest(run);
  const which = `attempt=${attempt}&rank=${rank}`;
  return (
    <>
      <Head title={`#${id} ${shownName(run)}`} help="results"><Actions run={run} /></Head>
      <div key="run" class="body whole run">
        <About run={run} best={best} goal={goal} controls={controls} />
        <nav class="tabs" aria-label={t("run.parts")}>
          {tabs.map((x) => <a key={x} href={address(x)} aria-current={x === tab ? "page" : undefined}>{t(`run.${x}`)}</a>)}
          {tab !== "config" && <><span class="space" />{tab !== "shell" && <Attempts run={run} now={attempt} />}{tab !== "overview" && <Ranks run={run} attempt={attempt} now={rank} />}</>}
        </nav>
        {tab === "overview" && <Overview key={id} run={run} goal={goal} known={known} attempt={chosen} controls={controls} />}
        {tab === "media" && <Gallery key={`${id} ${chosen} ${rank}`} from={{ id, attempt: chosen, rank }} project={run.project} sweep={run.sweep} />}
        {tab === "log" && <EarlierOutput run={run} attempt={attempt} />}
        {tab === "log" && (attempt === 0
          ? <Empty title={t("run.notyet")} />
          : <LogView key={`${attempt} ${rank}`} id={id} project={run.project} attempt={attempt} rank={rank} files={logFiles(run, attempt)} wrong={run.error_line} />)}
        {tab === "files" && <Files key={`${id} ${which}`} run={run} rank={rank} query={which} best={rank === 0 && best?.attempt === attempt ? best : null} />}
        {tab === "system" && <System run={run} query={which} attempt={run.attempts?.find((a) => a.number === attempt)} />}
        {tab === "config" && <Config run={run} />}
        <Shell key={`shell ${id}`} run={run} rank={rank} mine={mayChange(run)} hidden={tab !== "shell"} />
      </div>
    </>
  );
}

/** The address of a tab; the attempt stays chosen. */
function address(tab: Tab): string {
  const next = new URL(place.value);
  next.hash = "";
  if (tab === "overview") next.searchParams.delete("tab");
  else next.searchParams.set("tab", tab);
  return next.pathname + next.search;
}

function open(tab: Tab): void {
  go(address(tab));
}

/** Chooses the attempt that is looked at; there is no choice with one. */
function Attempts({ run, now: chosen }: { run: Detail; now: number }) {
  if ((run.attempts?.length ?? 0) < 2 && chosen === run.attempt) return null;
  return (
    <select aria-label={t("run.attempt")} value={chosen} onChange={(e) => {
      const n = Number(e.currentTarget.value);
      if (place.value.hash) go(place.value.pathname + place.value.search, true); // a line of the other attempt
      setQuery({ attempt: n === run.attempt ? null : String(n) });
    }}>
      {run.attempts?.map((a) => <option key={a.number} value={a.number}>{t("run.attempt.of", { n: a.number, all: run.attempt })} · {a.node}{a.class === "paused" && ` · ${t("status.paused")}`}</option>)}
    </select>
  );
}

/** Chooses the machine of a run that several make together. */
function Ranks({ run, attempt, now: chosen }: { run: Detail; attempt: number; now: number }) {
  const parts = run.attempts?.find((a) => a.number === attempt)?.parts ?? [];
  if (parts.length < 2) return null;
  return (
    <select aria-label={t("run.rank")} value={chosen} onChange={(e) => setQuery({ rank: e.currentTarget.value === "0" ? null : e.currentTarget.value })}>
      {parts.map((p) => <option key={p.rank} value={p.rank}>{t("run.rank.n", { n: p.rank })} · {p.node}</option>)}
    </select>
  );
}

/** What people want to know first: how it is, where, whose, how far. */
function About({ run, best, goal, controls }: { run: Detail; best: Located | null; goal: string; controls: Controls }) {
  const p = run.progress;
  const running = run.status === "running";
  return (
    <section class="about" aria-label={t("run.about")}>
      <div class="glance">
        <Badge status={run.stopped_early ? run.status : shownStatus(run)} />
        {run.cancelling && <span class="warn">{t("run.cancelling")}</span>}
        {run.node && <span><a href="/">{(run.nodes?.length ?? 0) > 1 ? run.nodes!.join(", ") : where(run.node, run.gpus, devices.value)}</a></span>}
        <span>{run.user}</span>
        <a href={`/projects/${encodeURIComponent(run.project)}`}>{run.project}</a>
        {run.sweep && <a href={sweepAddress(run)}>{t("run.sweep.n", { id: run.sweep })}</a>}
        {run.started_at && run.status !== "pending" && <span title={when(run.started_at)}>{t(running ? "run.since" : "run.took", { time: duration(runTime(run, running ? now.value : Date.now())) })}</span>}
        {p && p.epochs > 0 && (
          <span class="far">
            <Bar share={p.fraction} high={2} />
            <b>{percent(p.fraction)}</b>
            <span class="muted">{t("run.epoch", { epoch: p.epoch, epochs: p.epochs })}</span>
          </span>
        )}
        {p && p.epochs === 0 && p.epoch > 0 && <span class="muted">{t("run.epochalone", { epoch: p.epoch })}</span>}
        {running && <Left of={run.expected_end} />}
      </div>
      <MainValues run={run} goal={goal} />
      <PauseNotices {...controls} />
      {run.conditions?.map((c) => <ConditionLine key={c.type} of={c} run={run} />)}
      {!run.paused && !running && <Reason run={run} />}
      {run.status === "cancelled" && run.message && <p class="why"><Icon name="cancelled" size={14} /> <span><Said of={run} field="message" how /></span></p>}
      {run.status === "failed" && <Failure run={run} />}
      {run.status === "failed" && <Diagnosis run={run} />}
      {(run.status === "failed" || (run.status === "cancelled" && !run.stopped_early && !!run.spec.code)) && <RunAFix run={run} />}
      {best && <BestCheckpoint best={best} />}
    </section>
  );
}

/** Why it failed: its last words, and the way to them. */
function Failure({ run }: { run: Detail }) {
  return <div class="failure"><Icon name="failed" size={14} /><p><b><Ended experiment={run} how /></b> <a href="?tab=log#error">{t("log.see")}</a> · <a href="?tab=shell">{it("like")}</a></p></div>;
}

/** Whether the user is the run's owner or an administrator. */
function mayChange(run: Detail): boolean {
  return !me.value || me.value.role === "admin" || (me.value.role === "member" && me.value.user === run.user);
}

const whyNotChange = (run: Detail): string => (mayChange(run) ? "" : t("run.notyours", { user: run.user }));

/** A trial that was stopped early has a button of the same name, which retries it. */
const mayHaveTrained = (run: Detail): boolean => hasFiles(run) && !run.stopped_early && run.spec.options.interactive !== true;

const whyNotContinue = (run: Detail): string => mayNotSubmit() || (me.value?.user === run.user ? "" : t("run.more.notyours", { user: run.user }));

function Actions({ run }: { run: Detail }) {
  const path = `/api/queue/${run.id}`;
  const off = whyNotChange(run);
  const over = ["completed", "failed", "cancelled"].includes(run.status);
  const [resizing, resize] = useState(false);
  const post = (what: string) => change<Changed>("POST", `${path}/${what}`, {});
  const cancel = async () => {
    const running = run.status === "running";
    if (running && !(await ask({ title: t("cancel"), text: t("run.cancel.ask", { name: shownName(run) }), yes: t("run.cancel.yes"), bad: true }))) return;
    if ((await post("cancel")) && !running) toast(t("run.cancelled"), { undo: () => post("retry") });
  };
  return (
    <div class="acts">
      {!over && <Act class="bad" off={off || (run.cancelling ? t("run.cancelling") : "")} run={cancel}>{t("cancel")}</Act>}
      {(run.status === "failed" || run.status === "cancelled") && <Act class="main" off={off} run={() => post("retry")}>{t(run.stopped_early ? "run.continue" : "run.retry")}</Act>}
      {mayHaveTrained(run) && <Act off={whyNotContinue(run)} run={() => go(`/execute?from=${run.id}&continue=1`)}>{t("run.more")}</Act>}
      <a class="button" href={`/execute?from=${run.id}`}>{t("run.clone")}</a>
      <MenuButton label={t("more")} items={() => [
        { text: t("run.link"), run: () => void copy(location.href).then((ok) => ok && toast(t("copied"))) },
        { text: `${t("organize.rename")}…`, off, run: () => rename(run) },
        over && { text: `${t("organize.move")}…`, off, run: () => moveToProject([run]) },
        ...(run.status === "failed" || run.status === "cancelled" ? (["clean", "in-place"] as const).map((resume) => ({ text: t(`resume.retry.${resume}`), off, run: () => change<Changed>("POST", `${path}/retry`, { resume }) })) : []),
        { text: it("like"), off: mayNotSubmit(), run: () => debug(run) },
        run.status === "pending" && { text: t("hold"), off, run: () => post("hold") },
        run.status === "held" && { text: t("release"), off, run: () => post("release") },
        !over && { text: `${t("queue.limit")}…`, off, run: () => changeTimeLimit([run]) },
        over && run.status !== "completed" && { text: `${t("queue.limit.retry")}…`, off, run: () => retryWithTimeLimit([run]) },
        over && run.status !== "completed" && { text: st("retry.resources"), off, run: () => resize(true) },
        run.status !== "running" && run.status !== "completed" && !!run.newer_datasets && { text: st("retry.datasets"), off, run: () => change<Changed>("POST", `${path}/retry`, { datasets: run.newer_datasets }) },
        hasFiles(run) && { text: t("checkpoints.delete"), bad: true, off, run: () => deleteCheckpoints([run]) },
        hasFiles(run) && { text: t("files.delete"), bad: true, off, run: () => deleteFiles([run]) },
        !over && "-",
        ...(over ? [] : (["low", "normal", "high", "urgent"] as const).map((p) => ({ text: t(`queue.priority.${p}`), on: run.priority === p, off: off || reserved(p), run: () => change("PATCH", path, { priority: p }) }))),
      ]} />
      {resizing && <RetryWith path={path} close={() => resize(false)} />}
    </div>
  );
}
