import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Attempt, Detail } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { bytes, duration, hours, latest, now, number, value, when } from "../../lib/format";
import { setQuery } from "../../lib/router";
import { change, retag } from "../../actions/change";
import { devices, me } from "../../live/live";
import { Act } from "../../parts/act";
import { Command, Copy } from "../../parts/copy";
import { Icon, type IconName } from "../../parts/icon";
import { Said } from "../../parts/said";
import { Waiting } from "./waiting";
import { ending, resumed, where } from "./words";

/** What happened to a run, what it was asked to do, and what people wrote about it. */
export function Overview({ run }: { run: Detail }) {
  const metrics = Object.entries(run.metrics ?? {});
  const params = Object.entries(run.params);
  const s = run.spec;
  const command = s.shell || (s.command ?? []).join(" ");
  return (
    <div class="overview">
      <section class="part wide">
        <h2>{t("run.timeline")}</h2>
        <Bars run={run} />
        <Timeline run={run} />
        {(run.gpu_seconds ?? 0) > 0 && <p class="muted small">{run.idle_gpu_seconds === null ? t("usage.run", { hours: hours(run.gpu_seconds ?? 0) }) : t("usage.run.idle", { hours: hours(run.gpu_seconds ?? 0), idle: hours(run.idle_gpu_seconds) })}</p>}
      </section>
      <Waiting run={run} />
      {s.options.interactive === true && run.status === "running" && (
        <section class="part">
          <h2>{t("run.interactive")}</h2>
          <dl class="pairs">
            <Pair name={t("run.interactive.terminal")}><Command text={`cvlab shell ${run.id}`} /></Pair>
            <Pair name={t("run.interactive.port")}><Command text={`cvlab forward ${run.id} 8888`} /></Pair>
          </dl>
          <p class="muted small"><a href="/help/interactive">{t("run.interactive.how")}</a></p>
        </section>
      )}
      {metrics.length > 0 && (
        <section class="part">
          <h2>{t("run.results")}</h2>
          <table class="plain">
            <thead><tr><th scope="col">{t("run.metric")}</th><th scope="col" class="right">{t("last")}</th><th scope="col" class="right">{t("run.min")}</th><th scope="col" class="right">{t("run.max")}</th></tr></thead>
            <tbody>{metrics.map(([name, v]) => <tr key={name}><th scope="row">{name}</th><td class="right"><b>{latest(v)}</b></td><td class="right">{value(v.min)}</td><td class="right">{value(v.max)}</td></tr>)}</tbody>
          </table>
        </section>
      )}
      {params.length > 0 && (
        <section class="part">
          <h2>{t("run.params")}</h2>
          <dl class="pairs">{params.map(([key, v]) => <Pair key={key} name={<code>{key}</code>}><code>{typeof v === "string" ? v : JSON.stringify(v)}</code></Pair>)}</dl>
        </section>
      )}
      <section class="part">
        <h2>{t("run.asked")}</h2>
        <dl class="pairs">
          <Pair name={t("run.device")}>{s.device === "auto" ? t("execute.device.any") : <Said of={s} field="device" />}{s.gpu_memory > 0 && ` · ≥ ${bytes(s.gpu_memory)}`}</Pair>
          <Pair name={t("queue.priority")}>{t(`queue.priority.${run.priority as "low" | "normal" | "high" | "urgent"}`)}</Pair>
          {s.epochs > 0 && <Pair name={t("run.epochs")}>{number(s.epochs)}</Pair>}
          {run.sweep && <Pair name={t("run.sweep")}><a href={`/queue?sweep=${run.sweep}`}>#{run.sweep}</a></Pair>}
          {Object.entries(s.options).filter(([key]) => !shown.includes(key)).map(([key, v]) => (
            <Pair key={key} name={<code>{key}</code>}>
              {key.startsWith("after") ? (v as number[]).map((id) => <a key={id} href={`/runs/${id}`}>#{id} </a>) : <code>{typeof v === "string" ? v : JSON.stringify(v)}</code>}
            </Pair>
          ))}
          {(run.disk_bytes > 0 || run.files_deleted) && <Pair name={t("run.files")}><Disk run={run} /></Pair>}
          {s.code && <Pair name={t("run.code")}><code>{s.code.slice(0, 12)}</code></Pair>}
          {command && <Pair name={t("run.command")}><code>{command}</code><Copy text={command} /></Pair>}
        </dl>
      </section>
      <Words key={`${run.id} ${run.notes} ${run.tags?.join()}`} run={run} />
    </div>
  );
}

/** How much the files of a run take, and until when they are kept. */
function Disk({ run }: { run: Detail }) {
  if (run.files_deleted) return <Said of={run.files_deleted} field="sentence" />;
  const kept = run.files_kept_for as "" | "best" | "tag" | "imported";
  return (
    <>
      {bytes(run.disk_bytes)}
      {run.files_expire_at && <> · <span class="warn" title={t("files.keep.how")}>{t("files.expire", { when: when(run.files_expire_at) })}</span></>}
      {kept && <> · {t(`files.kept.${kept}`)}</>}
    </>
  );
}

/** Options that have words of their own on this page; the others stand there as in a config. */
const shown = ["priority", "gpus", "gpu_memory", "nodes"];

function Pair({ name, children }: { name: ComponentChildren; children: ComponentChildren }) {
  return <><dt>{name}</dt><dd>{children}</dd></>;
}

const signs: Record<string, IconName> = { completed: "completed", cancelled: "cancelled", preempted: "held" };

function signOf(a: Attempt): [IconName, string] {
  if (a.state !== "ended") return ["running", "busy"];
  return [signs[a.class] ?? "failed", a.class === "completed" ? "good" : a.class === "cancelled" ? "muted" : a.class === "preempted" ? "warn" : "bad"];
}

/** The whole time of a run at a glance: waiting is a thin line, each attempt a bar as long as it took. */
function Bars({ run }: { run: Detail }) {
  const attempts = run.attempts ?? [];
  if (!attempts.length) return null;
  const parts: { from: number; to: number; attempt?: Attempt }[] = [];
  let at = Date.parse(run.created_at);
  for (const a of attempts) {
    const from = Date.parse(a.started_at ?? a.assigned_at);
    const to = a.ended_at ? Date.parse(a.ended_at) : Math.max(now.value, from);
    parts.push({ from: at, to: from }, { from, to, attempt: a });
    at = to;
  }
  const all = Math.max(at - Date.parse(run.created_at), 1);
  return (
    <div class="bars" aria-hidden="true">
      {parts.map((p) => p.attempt
        ? <i class={`try ${signOf(p.attempt)[1]}`} style={{ flexGrow: (p.to - p.from) / all }} title={`${t("run.attempt.n", { n: p.attempt.number })} · ${ending(p.attempt)}`}><span>{p.attempt.number}</span></i>
        : <i style={{ flexGrow: Math.max(0, p.to - p.from) / all }} title={t("run.waited", { time: duration((p.to - p.from) / 1000) })} />)}
    </div>
  );
}

function Timeline({ run }: { run: Detail }) {
  const all = run.attempts ?? [];
  let free = run.created_at; // since when it waited
  return (
    <ol class="timeline">
      <li><Icon name="add" size={14} /><time dateTime={run.created_at}>{when(run.created_at)}</time><span>{t("run.submitted", { user: run.user })}</span></li>
      {all.map((a) => {
        const waited = (Date.parse(a.assigned_at) - Date.parse(free)) / 1000;
        free = a.ended_at ?? a.assigned_at;
        const from = resumed(a, run);
        const [icon, look] = signOf(a);
        return (
          <li key={a.number}>
            <span class={look}><Icon name={icon} size={14} /></span>
            <time dateTime={a.assigned_at}>{when(a.started_at ?? a.assigned_at)}</time>
            <div>
              <p><b>{t("run.attempt.n", { n: a.number })}</b> · {where(a.node, a.gpus, devices.value)}{a.share > 0 && ` · ${t("attempt.share", { memory: bytes(a.share) })}`}{a.backfill && <> · <a href="/help/scheduling">{t("attempt.backfill")}</a></>}{from && <> · <span class="from">{from}</span></>}</p>
              <p class={a.state === "ended" ? look : ""}>{ending(a)}{a.ended_at && <span class="muted"> · {when(a.ended_at)}</span>}</p>
              <p class="muted small">
                {waited >= 1 && <>{t("run.waited", { time: duration(waited) })} · </>}
                <a href="?tab=log" onClick={(e) => {
                  e.preventDefault();
                  setQuery({ tab: "log", attempt: a.number === run.attempt ? null : String(a.number) }, false);
                }}>{t("run.itslog")}</a>
              </p>
            </div>
          </li>
        );
      })}
      {run.status === "pending" && <li><Icon name="pending" size={14} /><span /><span>{t(all.length ? "run.again" : "run.waits")}</span></li>}
    </ol>
  );
}

/** Tags and notes, which its owner may change here. */
function Words({ run }: { run: Detail }) {
  const [notes, note] = useState(run.notes);
  const [tags, tag] = useState((run.tags ?? []).join(", "));
  const changed = notes !== run.notes || tags !== (run.tags ?? []).join(", ");
  const mine = !me.value || me.value.role === "admin" || me.value.user === run.user;
  return (
    <section class="part words">
      <h2>{t("tagsandnotes")}</h2>
      <label>{t("run.tags")}<input value={tags} readOnly={!mine} placeholder={t("run.tags.how")} onInput={(e) => tag(e.currentTarget.value)} /></label>
      <label>{t("notes")}<textarea rows={4} maxLength={2000} readOnly={!mine} value={notes} placeholder={t("run.notes.how")} onInput={(e) => note(e.currentTarget.value)} /></label>
      {changed && (
        <div class="ends">
          <button type="button" onClick={() => (note(run.notes), tag((run.tags ?? []).join(", ")))}>{t("run.discard")}</button>
          <Act class="main" run={() => change("PATCH", `/api/queue/${run.id}`, { ...(notes !== run.notes && { notes }), ...retag(run.tags, tags.split(",").map((x) => x.trim()).filter(Boolean)) })}>{t("save")}</Act>
        </div>
      )}
    </section>
  );
}
