import "../../base";
import { signal } from "@preact/signals";
import type { Project, ProjectsAnswer } from "../../api.gen";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { age, number, value } from "../../lib/format";
import { go, place, setQuery } from "../../lib/router";
import { anew, newest } from "../../live/live";
import { useRead } from "../../live/read";
import { Badge, Counts } from "../../parts/badge";
import { Command } from "../../parts/copy";
import { Empty } from "../../parts/empty";
import { Left } from "../../parts/estimate";
import { Flag } from "../../parts/result";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Spark } from "../../parts/spark";
import { StateBar, sweepCounts } from "../../parts/sweep";
import { Table, type Column } from "../../parts/table";
import { projectPath, useThrottled } from "./results";

const wideWindow = matchMedia("(min-width: 1280px)");
const roomy = signal(wideWindow.matches);
wideWindow.addEventListener("change", () => (roomy.value = wideWindow.matches));

/**
 * All projects, each with its best result and its history, the sweep in progress, and the latest
 * result.
 */
export default function Projects() {
  const { answer, error } = useRead<ProjectsAnswer>("/api/projects", 30_000, [useThrottled(newest.value, 1000), anew.value]);
  const list = answer && (answer.projects ?? []);
  const word = place.value.searchParams.get("text") ?? "";
  const rows = (list ?? []).filter((p) => [p.name, ...(p.tags ?? []), ...(p.users ?? [])].some((x) => x.toLowerCase().includes(word.toLowerCase())));
  const columns: Column<Project>[] = [
    { id: "name", name: t("queue.project"), cell: (p) => (
      <div class="twoline">
        <span class="clip"><a href={projectPath(p.name)}><b>{p.name}</b></a> {p.private && <span class="tag">{t("readers.private")}</span>} {(p.tags ?? []).map((x) => <span key={x} class="tag">{x}</span>)}</span>
        <span class="small clip"><Counts counts={p.counts} /> <span class="muted">· {(p.users ?? []).join(", ")}</span></span>
      </div>
    ) },
    { id: "best", name: t("projects.best"), width: "16%", cell: (p) => p.top && (
      <div class="twoline"><span><b>{value(p.top.value)}</b><Flag of={p.top} /> <a href={`/runs/${p.top.experiment}`} title={p.top.name}>#{p.top.experiment}</a></span><span class="small muted clip">{goal(p)}</span></div>
    ) },
    { id: "records", name: t("projects.records"), width: "132px", cell: (p) => <Records of={p} /> },
    { id: "sweep", name: t("projects.sweep"), width: "184px", cell: (p) => p.sweep && (
      <div class="twoline">
        <a href={projectPath(p.name, p.sweep.id)}><StateBar counts={sweepCounts(p.sweep)} /></a>
        <span class="small muted clip">{p.sweep.expected_end ? <Left of={p.sweep.expected_end} /> : (p.sweep.keys ?? []).join(", ")}</span>
      </div>
    ) },
    { id: "latest", name: t("projects.latest"), width: "18%", cell: (p) => p.latest && (
      <div class="twoline">
        <span class="row"><Badge status={p.latest.status} bare={p.latest.value !== null || p.latest.diverged} />{p.latest.value !== null && <span title={goal(p)}>{value(p.latest.value)}</span>}<Flag of={p.latest} /><a href={`/runs/${p.latest.experiment}`} title={p.latest.name}>#{p.latest.experiment}</a></span>
        <span class="small muted clip">{t("projects.ago", { time: age(p.latest.ended_at) })}</span>
      </div>
    ) },
    ...(roomy.value ? [{ id: "active", name: t("projects.activity"), width: "100px", cell: (p: Project) => <Spark values={p.activity ?? []} most={Math.max(1, ...(p.activity ?? []))} points={30} label={t("projects.activity.of", { name: p.name })} /> }] : []),
  ];
  return (
    <>
      <Head title={t("nav.projects")} help="sweeps" sum={list && t("projects.sum", { runs: number(list.reduce((sum, p) => sum + p.experiments, 0)) })}>
        <a class="button on-phone" href="/usage">{t("usage")}</a>
        {(list?.length ?? 0) > 8 && <input type="search" placeholder={t("projects.find")} aria-label={t("projects.find")} value={word} onInput={(e) => setQuery({ text: e.currentTarget.value })} />}
      </Head>
      <div class="body whole projects">
        {list === null && !error ? <Skeleton rows={8} /> : (
          <Table label={t("nav.projects")} columns={columns} rows={rows} id={(p) => p.name} open={(p) => go(projectPath(p.name))} high={56}
            phone={{ high: 72, cell: (p) => (
              <div class="twoline">
                <span class="row"><b class="clip">{p.name}</b><span class="space" />{p.top && <span class="badge"><span class="muted clip goal">{goal(p)}</span> <b>{value(p.top.value)}</b><Flag of={p.top} /></span>}</span>
                <span class="row"><Counts counts={p.counts} /><span class="space" />{p.sweep ? <StateBar counts={p.sweep.counts} /> : <span class="muted">{age(p.latest?.ended_at ?? p.last_at)}</span>}</span>
              </div>
            ) }}
            empty={error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : <Empty title={word ? t("projects.nomatch", { word }) : t("projects.empty")}><p class="muted">{t("projects.how")}</p><Command text="cvlab run config.yaml" /></Empty>} />
        )}
      </div>
    </>
  );
}

const goal = (p: Project) => (p.ranking ? t(p.ranking.goal === "min" ? "projects.min" : "projects.max", { name: p.ranking.metric }) + (p.ranking.fallback ? ` (${t("result.fallback")})` : "") : "");

/**
 * The running best value over a project's experiments, in submission order. A long flat tail shows
 * that it has stopped improving.
 */
function Records({ of: p }: { of: Project }) {
  const records = p.records ?? [];
  if (records.length === 0) return null;
  const values = records.map((r) => r.value);
  const [min, max] = [Math.min(...values), Math.max(...values)];
  const x = (earlier: number) => (3 + (108 * earlier) / Math.max(1, p.experiments - 1)).toFixed(1);
  const y = (v: number) => (max > min ? 28 - (24 * (v - min)) / (max - min) : 16).toFixed(1);
  const last = records.at(-1)!;
  const text = t("projects.records.of", { from: value(values[0]), to: value(last.value), n: number(p.experiments) });
  return (
    <svg class="records" width="114" height="32" role="img" aria-label={text}>
      <title>{text}</title>
      <path d={`${records.map((r, i) => (i === 0 ? `M${x(r.earlier)} ${y(r.value)}` : `H${x(r.earlier)}V${y(r.value)}`)).join("")}H111`} />
      <circle cx={x(last.earlier)} cy={y(last.value)} r="2.5" />
    </svg>
  );
}
