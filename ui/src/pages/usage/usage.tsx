import "../../base";
import type { JSX } from "preact";
import type { UsageAnswer, UsageRow } from "../../api.gen";
import { Head } from "../../app/frame";
import { csv, save } from "../../charts/save";
import { language, t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { duration, hours, number } from "../../lib/format";
import { place, setQuery } from "../../lib/router";
import { anew, me } from "../../live/live";
import { useRead } from "../../live/read";
import { Empty } from "../../parts/empty";
import { Refusal } from "../../parts/said";
import { Select } from "../../parts/select";
import { Skeleton } from "../../parts/skeleton";
import { UsageChart } from "./chart";
import { Shares } from "./shares";

type By = "user" | "project";

/** The periods besides single months. */
const recent = "30d";
const ever = "all";

/** Usage over time and by user or project: GPU hours, idle GPU hours, and waiting time. */
export default function Usage() {
  const { answer, error } = useRead<UsageAnswer>("/api/usage", 0, [anew.value]);
  const all = answer?.rows ?? [];
  const months = [...new Set(all.map((r) => r.month))];
  const query = place.value.searchParams;
  const period = [...months, recent, ever].find((m) => m === query.get("month")) ?? months[0];
  const by: By = query.get("by") === "project" ? "project" : "user";
  return (
    <>
      <Head title={t("usage")} help="scheduling#gpu-usage"><a class="button" href="/storage">{t("storage")}</a></Head>
      <div class="body usage">
        {error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : !answer ? <Skeleton height={420} /> : !months[0] || !period ? <Empty title={t("usage.none")} /> : (
          <section class="box">
            <header>
              <Select label={rt("usage.period")} value={period} onChange={(month) => setQuery({ month })}
                options={[[recent, rt("usage.recent")], [ever, rt("usage.ever")], ...months.map((m) => [m, monthName(m)] as const)]} />
              <nav class="tabs" aria-label={t("usage.group")}>
                {(["user", "project"] as const).map((x) => <button key={x} type="button" aria-pressed={x === by} onClick={() => setQuery({ by: x === "user" ? null : x })}>{t(x === "user" ? "usage.person" : "usage.project")}</button>)}
              </nav>
              <span class="space" />
              <button type="button" onClick={() => saveUsage(all)}>{t("usage.csv")}</button>
            </header>
            {period === ever ? <Period rows={all} by={by} from={months.at(-1)!} until={answer.until.slice(0, 7)} /> : <Days period={period} by={by} />}
            <p class="muted small">{t("usage.how")}</p>
          </section>
        )}
        {answer && <Shares by={by} />}
      </div>
    </>
  );
}

/** Days shows the usage of a month or of the last 30 days, day by day. */
function Days({ period, by }: { period: string; by: By }): JSX.Element {
  const { answer, error } = useRead<UsageAnswer>(`/api/usage?daily=true&${period === recent ? "since=29d" : `month=${period}`}`, 0, [anew.value]);
  if (answer) return <Period rows={answer.rows ?? []} by={by} from={answer.from} until={answer.until} />;
  return error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : <Skeleton height={420} />;
}

function Period({ rows, by, from, until }: { rows: readonly UsageRow[]; by: By; from: string; until: string }): JSX.Element {
  const totals = sums(rows, by).filter((r) => r[by] !== ""); // a row without a name has only disk usage
  if (totals.length === 0) return <Empty title={rt("usage.quiet")} />;
  const names = totals.filter((r) => r.gpu_seconds).map((r) => r[by]);
  return <>{names.length > 0 && <UsageChart rows={rows} by={by} names={names} from={from} until={until} />}<Sums rows={totals} by={by} /></>;
}

function Sums({ rows, by }: { rows: readonly UsageRow[]; by: By }) {
  const total = sums(rows.map((r) => ({ ...r, user: "", project: "" })), by)[0]!;
  const outside = !!total.outside_gpu_seconds;
  const line = (r: UsageRow) => (
    <>
      <td class="end">{number(r.runs)}</td>
      <td class="end more">{number(failures(r))}</td>
      <td class="end"><b>{hours(r.gpu_seconds!)}</b></td>
      {outside && <td class="end">{r.outside_gpu_seconds ? hours(r.outside_gpu_seconds) : "–"}</td>}
      <td class="end" title={t(idleKnown(r) ? "usage.idle.what" : "usage.unknown.what")}>{r.gpu_seconds === 0 ? "–" : idleKnown(r) ? hours(r.idle_gpu_seconds!) : <span class="muted">{t("usage.unknown")}</span>}</td>
      <td class="end">{r.starts ? duration(r.waited_seconds! / r.starts, 1) : "–"}</td>
    </>
  );
  return (
    <div class="scrolls" tabIndex={0} role="region" aria-label={t("usage")}>
      <table>
        <thead><tr><th>{t(by === "user" ? "tokens.who" : "queue.project")}</th><th class="end">{t("usage.runs")}</th><th class="end more">{t("usage.failed")}</th><th class="end">{t("usage.hours")}</th>{outside && <th class="end" title={t("usage.outside.what")}>{t("usage.outside")}</th>}<th class="end">{t("usage.idle")}</th><th class="end">{t("usage.waited")}</th></tr></thead>
        <tbody>{rows.map((r) => <tr key={r[by]} class={by === "user" && r.user === me.value?.user ? "mine" : ""}><th scope="row">{by === "project" && r.outside_gpu_seconds ? t("usage.outside") : <a href={by === "user" ? `/queue?owner=${encodeURIComponent(r.user)}` : `/projects/${encodeURIComponent(r.project)}`}>{r[by]}</a>}</th>{line(r)}</tr>)}</tbody>
        {rows.length > 1 && <tfoot><tr><th scope="row">{t("all")}</th>{line(total)}</tr></tfoot>}
      </table>
    </div>
  );
}

/** Sums rows by user or by project, highest usage first. */
function sums(rows: readonly UsageRow[], by: By): UsageRow[] {
  const found = new Map<string, UsageRow>();
  for (const r of rows) {
    const sum = found.get(r[by]);
    found.set(r[by], !sum ? r : {
      ...sum,
      runs: sum.runs + r.runs,
      starts: sum.starts + r.starts,
      waited_seconds: sum.waited_seconds! + r.waited_seconds!,
      gpu_seconds: sum.gpu_seconds! + r.gpu_seconds!,
      outside_gpu_seconds: sum.outside_gpu_seconds! + r.outside_gpu_seconds!,
      measured_gpu_seconds: sum.measured_gpu_seconds! + r.measured_gpu_seconds!,
      idle_gpu_seconds: idleKnown(sum) || idleKnown(r) ? (sum.idle_gpu_seconds ?? 0) + (r.idle_gpu_seconds ?? 0) : null,
      ended: Object.fromEntries([...new Set([...Object.keys(sum.ended), ...Object.keys(r.ended)])].map((c) => [c, (sum.ended[c] ?? 0) + (r.ended[c] ?? 0)])),
    });
  }
  return [...found.values()].sort((a, b) => b.gpu_seconds! - a.gpu_seconds! || a[by].localeCompare(b[by]));
}

function idleKnown(r: UsageRow): boolean {
  return r.idle_gpu_seconds !== null;
}

/** The number of attempts that failed by their own fault rather than a machine's. */
function failures(r: UsageRow): number {
  const others = ["completed", "cancelled", "preempted", "paused", "neighbor", "node lost", "supervisor lost", "GPU fault"];
  return Object.entries(r.ended).reduce((sum, [end, n]) => sum + (others.includes(end) ? 0 : n), 0);
}

function monthName(month: string): string {
  return new Intl.DateTimeFormat(language.value, { year: "numeric", month: "long", timeZone: "UTC" }).format(new Date(`${month}-01T00:00:00Z`));
}

function saveUsage(rows: readonly UsageRow[]): void {
  const head = ["month", "user", "project", "runs", "starts", "failed", "waited_seconds", "gpu_seconds", "measured_gpu_seconds", "idle_gpu_seconds", "disk_bytes"];
  save("usage.csv", new Blob(["\ufeff", csv([head, ...rows.map((r) => [r.month, r.user, r.project, r.runs, r.starts, failures(r), r.waited_seconds, r.gpu_seconds, r.measured_gpu_seconds, r.idle_gpu_seconds, r.disk_bytes])])], { type: "text/csv" }));
}
