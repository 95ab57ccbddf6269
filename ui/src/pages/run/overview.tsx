import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Verdict } from "../../actions/resumable";
import type { Attempt, Detail } from "../../api.gen";
import { dt } from "../../i18n/datasets";
import { t } from "../../i18n/i18n";
import { it } from "../../i18n/inside";
import { st } from "../../i18n/slicing";
import { bytes, duration, hours, now, number, when } from "../../lib/format";
import { setQuery } from "../../lib/router";
import { devices } from "../../live/live";
import { ChosenFiles } from "../../parts/chosen";
import { Copy } from "../../parts/copy";
import { Icon, type IconName } from "../../parts/icon";
import { InputList, Inputs, inputsOf } from "../../parts/inputs";
import { requestedGPUs } from "../../parts/request";
import { Said } from "../../parts/said";
import { ReceivedSecrets } from "../../parts/secrets";
import { Skeleton } from "../../parts/skeleton";
import { Glance, type Known } from "./glance";
import { Notes } from "./notes";
import { Parameters } from "./parameters";
import { Results } from "./results";
import { pausedBefore, Resumability, TakeoverLine, type Controls } from "./slicing";
import { Trainings } from "./trainings";
import { Forecast } from "./waiting";
import { ending, resumed, sweepAddress, where } from "./words";
import { Outside } from "./outside";

/** A run's progress, history, spec, tags and notes. goal is its ranking metric. */
export function Overview({ run, goal, known, attempt, controls }: { run: Detail; goal: string; known: Known; attempt: number; controls: Controls }) {
  const [ready, setReady] = useState(run.attempt === 0);
  const s = run.spec;
  const environments = inputsOf(s, "environment");
  return (
    <div class="overview" aria-busy={!ready}>
      {!ready && <Skeleton height={258} />}
      {run.attempt > 0 && <Glance run={run} goal={goal} known={known} attempt={attempt} ready={() => setReady(true)} />}
      <div class="details">
        <Trainings run={run} />
        <Results run={run} goal={goal} />
        <section class="part">
          <h2>{t("run.timeline")}</h2>
          <Bars run={run} />
          <Timeline run={run} />
          <Forecast run={run} />
          {(run.gpu_seconds ?? 0) > 0 && <p class="muted small">{run.idle_gpu_seconds === null ? t("usage.run", { hours: hours(run.gpu_seconds ?? 0) }) : t("usage.run.idle", { hours: hours(run.gpu_seconds ?? 0), idle: hours(run.idle_gpu_seconds) })}</p>}
        </section>
        <section class="part submission">
          <h2>{t("run.asked")}</h2>
          <dl class="pairs">
            <Parameters run={run} />
            <Pair name={t("queue.gpus")}>{requestedGPUs(s)}{s.gpu_memory > 0 && ` · ≥ ${bytes(s.gpu_memory)}`}</Pair>
            <Pair name={t("queue.priority")}>{t(`queue.priority.${run.priority as "low" | "normal" | "high" | "urgent"}`)}</Pair>
            {s.epochs > 0 && <Pair name={t("run.epochs")}>{number(s.epochs)}</Pair>}
            {run.sweep && <Pair name={t("run.sweep")}><a href={sweepAddress(run)}>{t("run.sweep.n", { id: run.sweep })}</a> · <a href={`/queue?sweep=${run.sweep}`}>{t("run.sweep.queue")}</a></Pair>}
            <InputList list={s.input_list ?? []} />
            {!!run.data_history?.length && <Pair name={t("nav.datasets")}><div>{run.data_history.map((_, i) => <p key={i} class="muted"><Said of={run} field={`data_history.${i}`} /></p>)}</div></Pair>}
            {environments.length > 0 && <Pair name={dt("environment")}><Inputs list={environments} /></Pair>}
            {!!run.secrets?.length && <Pair name={t("received")}><ReceivedSecrets list={run.secrets} /></Pair>}
            {!!s.chosen_files?.length && <Pair name={t("chosen.files")}><ChosenFiles list={s.chosen_files} /></Pair>}
            {!!run.like && <Pair name={it("like.of")}><a href={`/runs/${run.like}`}>#{run.like}</a></Pair>}
            {run.rerun_of && <Pair name={t(originLabel(run))}><a href={`/runs/${run.rerun_of}`}>#{run.rerun_of}</a>{run.continues?.started_over && <span class="warn"> · {t("run.continues.over")}</span>} · <a href={`?tab=config&with=${run.rerun_of}`}>{t("run.differences")}</a></Pair>}
            {Object.entries(s.options).filter(([key]) => !labeledOptions.includes(key)).map(([key, v]) => (
              <Pair key={key} name={<code>{key}</code>}>
                {key.startsWith("after") ? (v as number[]).map((id) => <a key={id} href={`/runs/${id}`}>#{id} </a>) : <code>{typeof v === "string" ? v : JSON.stringify(v)}</code>}
              </Pair>
            ))}
            {(run.disk_bytes > 0 || run.files_deleted || run.files_lost) && <Pair name={t("run.files")}><Disk run={run} /></Pair>}
            {run.work_dir && <Pair name={t("run.directory")}><code>{run.work_dir}</code><Copy text={run.work_dir} /></Pair>}
          </dl>
          {(run.status !== "completed" || run.resumable.record || run.pauses > 0 || run.restart) && <Resumability {...controls} />}
        </section>
        <Notes run={run} />
      </div>
    </div>
  );
}

/** The disk usage of a run's files, and when they expire. */
function Disk({ run }: { run: Detail }) {
  if (run.files_deleted) return <Said of={run.files_deleted} field="sentence" />;
  const kept = run.files_kept_for as "" | "best" | "tag" | "imported" | "continued";
  return (
    <>
      {bytes(run.disk_bytes)}
      {run.files_lost && <> · <span class="bad"><Said of={run} field="files_lost" /></span></>}
      {run.files_expire_at && <> · <span class="warn" title={t("files.keep.how")}>{t("files.expire", { when: when(run.files_expire_at) })}</span></>}
      {kept && <> · {t(`files.kept.${kept}`)}</>}
    </>
  );
}

/** Options that have their own label on this page. The others are shown as in a config. */
const labeledOptions = ["priority", "gpus", "gpu_memory", "nodes", "datasets", "local_data", "resumable"];

function Pair({ name, children }: { name: ComponentChildren; children: ComponentChildren }) {
  return <><dt>{name}</dt><dd>{children}</dd></>;
}

const icons: Record<string, IconName> = { completed: "completed", cancelled: "cancelled", preempted: "held", neighbor: "held", stalled: "stalled", paused: "paused" };

/** The styles of the classes that are no warning. */
const looks: Record<string, string> = { completed: "good", cancelled: "muted", paused: "busy" };

/** The icon and the style of an attempt. A class without an icon is a failure. */
function signOf(a: Attempt): [IconName, string] {
  if (a.state !== "ended") return ["running", "busy"];
  const icon = icons[a.class];
  return icon ? [icon, looks[a.class] ?? "warn"] : ["failed", "bad"];
}

/**
 * The timeline of a run with several attempts. Waiting is a thin line, and each attempt is a bar
 * proportional to its duration.
 */
function Bars({ run }: { run: Detail }) {
  const attempts = run.attempts ?? [];
  if (attempts.length < 2) return null;
  const parts: { from: number; to: number; attempt?: Attempt }[] = [];
  let at = Date.parse(run.created_at);
  for (const a of attempts) {
    const from = Date.parse(a.started_at ?? a.assigned_at);
    const to = a.ended_at ? Date.parse(a.ended_at) : Math.max(now.value, from);
    parts.push({ from: at, to: from }, { from, to, attempt: a });
    at = to;
  }
  const total = Math.max(at - Date.parse(run.created_at), 1);
  return (
    <div class="bars" aria-hidden="true">
      {parts.map((p) => p.attempt
        ? <i class={`try ${signOf(p.attempt)[1]}`} style={{ flexGrow: (p.to - p.from) / total }} title={`${t("run.attempt.n", { n: p.attempt.number })} · ${ending(p.attempt)}`}><span>{p.attempt.number}</span></i>
        : <i style={{ flexGrow: Math.max(0, p.to - p.from) / total }} title={t("run.waited", { time: duration((p.to - p.from) / 1000) })} />)}
    </div>
  );
}

function Timeline({ run }: { run: Detail }) {
  const all = run.attempts ?? [];
  let waitingSince = run.created_at;
  return (
    <ol class="timeline">
      <li><Icon name="add" size={14} /><time dateTime={run.created_at}>{when(run.created_at)}</time><span>{t("run.submitted", { user: run.user })}</span></li>
      {all.map((a) => {
        const waited = (Date.parse(a.assigned_at) - Date.parse(waitingSince)) / 1000;
        waitingSince = a.ended_at ?? a.assigned_at;
        const from = resumed(a, run);
        const [icon, look] = signOf(a);
        return (
          <li key={a.number}>
            <span class={look}><Icon name={icon} size={14} /></span>
            <time dateTime={a.assigned_at}>{when(a.started_at ?? a.assigned_at)}</time>
            <div>
              <p><b>{all.length > 1 ? t("run.attempt.n", { n: a.number }) : t("run.started")}</b> · {where(a.node, a.gpus, devices.value)}{a.share > 0 && ` · ${t("attempt.share", { memory: bytes(a.share) })}`}{a.backfill && <> · <a href="/help/scheduling">{t("attempt.backfill")}</a></>}{from && <> · <span class="from">{from}</span></>}</p>
              <p class={a.state === "ended" ? look : ""}>{ending(a)}{a.ended_at && <span class="muted"> · {when(a.ended_at)}</span>}</p>
              {a.state === "ended" && (a !== all.at(-1) || !run.ended_at) && a.class !== "user error" && <p class="muted small"><Said of={a} field="sentence" how /></p>}
              {a.verdict && <p class={a.verdict === "resumed" ? "muted small" : "warn"}>{st(`verdict.${a.verdict as Verdict}`)}{a.evidence && <>: <Said of={a} field="evidence" /></>}</p>}
              {a.takeover && a.verdict !== "started_over" && <TakeoverLine of={a.takeover} />}
              {a.added && <p class="muted small"><Said of={a} field="added" /></p>}
              <Outside of={a} look={a.saves_outside ? "warn" : "muted"} />
              {a.displaced && <p class="warn"><Said of={a} field="displaced" /></p>}
              <p class="muted small">
                {waited >= 1 && <>{pausedBefore(run, a.number) ? st("paused.for", { time: duration(waited) }) : t("run.waited", { time: duration(waited) })} · </>}
                <a href="?tab=log" onClick={(e) => {
                  e.preventDefault();
                  setQuery({ tab: "log", attempt: a.number === run.attempt ? null : String(a.number) }, false);
                }}>{t("run.itslog")}</a>
                {a.stalled && <> · <a href="?tab=system">{it("stacks.see")}</a></>}
              </p>
            </div>
          </li>
        );
      })}
      {run.status === "cancelled" && run.ended_at && (
        <li><Icon name="cancelled" size={14} /><time dateTime={run.ended_at}>{when(run.ended_at)}</time><span><b>{t("status.cancelled")}</b>{run.message && <> · <Said of={run} field="message" /></>}</span></li>
      )}
      {run.status === "pending" && <li><Icon name={run.paused ? "paused" : "pending"} size={14} /><span /><span>{run.paused ? st("paused.waits") : t(all.length ? "run.again" : "run.waits")}</span></li>}
    </ol>
  );
}

/** How a run relates to the one that it repeats. */
function originLabel(run: Detail) {
  if (!run.continues) return "run.clonedfrom";
  return run.continues.started_over ? "run.continues.not" : "run.continues";
}
