import "../../base";
import { useEffect, useState } from "preact/hooks";
import type { Project, ProjectsAnswer } from "../../api.gen";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { age, number, value } from "../../lib/format";
import { get } from "../../lib/http";
import { go, place, setQuery } from "../../lib/router";
import { anew, experiments } from "../../live/live";
import { Command } from "../../parts/copy";
import { Empty } from "../../parts/empty";
import { Refusal } from "../../parts/said";
import { Spark } from "../../parts/spark";
import { Table, type Column } from "../../parts/table";
import { Counts } from "../../parts/badge";

/** The address of a project's page. */
export function projectPath(name: string): string {
  return `/projects/${encodeURIComponent(name)}`;
}

/** All projects: how much runs, what came out best, and when somebody was last at work. */
export default function Projects() {
  const [list, set] = useState<readonly Project[] | null>(null);
  const [error, fail] = useState<unknown>(null);
  // Counts change with every experiment; once a second is soon enough.
  const heard = experiments.value;
  const stale = anew.value;
  useEffect(() => {
    const stop = new AbortController();
    const soon = setTimeout(() => get<ProjectsAnswer>("/api/projects", stop.signal).then((a) => {
      set(a.projects ?? []);
      fail(null);
    }, (e) => stop.signal.aborted || fail(e)), list ? 1000 : 0);
    return () => {
      clearTimeout(soon);
      stop.abort();
    };
  }, [heard, stale]);

  const word = place.value.searchParams.get("text") ?? "";
  const rows = (list ?? []).filter((p) => [p.name, ...(p.tags ?? []), ...(p.users ?? [])].some((x) => x.toLowerCase().includes(word.toLowerCase())));
  const columns: Column<Project>[] = [
    { id: "name", name: t("queue.project"), width: "24%", cell: (p) => <><a href={projectPath(p.name)}><b>{p.name}</b></a> {p.private && <span class="tag">{t("readers.private")}</span>} {(p.tags ?? []).map((x) => <span key={x} class="tag">{x}</span>)}</> },
    { id: "counts", name: t("projects.counts"), width: "22%", cell: (p) => <Counts counts={p.counts} /> },
    { id: "best", name: t("projects.best"), cell: (p) => p.best && <><b>{value(p.best.value)}</b> <span class="muted">{p.metric}</span> <a href={`/runs/${p.best.experiment}`}>#{p.best.experiment}</a></> },
    { id: "active", name: t("projects.activity"), width: "130px", cell: (p) => <Spark values={p.activity ?? []} most={Math.max(1, ...(p.activity ?? []))} points={30} label={t("projects.activity.of", { name: p.name })} /> },
    { id: "users", name: t("people"), width: "14%", cell: (p) => <span class="muted">{(p.users ?? []).join(", ")}</span> },
    { id: "last", name: t("last"), width: "90px", end: true, cell: (p) => <span class="muted">{age(p.last_at)}</span> },
  ];
  return (
    <>
      <Head title={t("nav.projects")} help="results" sum={list && t("projects.sum", { n: number(list.length), runs: number(list.reduce((sum, p) => sum + p.experiments, 0)) })}>
        <a class="button" href="/usage">{t("usage")}</a>
        {(list?.length ?? 0) > 8 && <input type="search" placeholder={t("projects.find")} aria-label={t("projects.find")} value={word} onInput={(e) => setQuery({ text: e.currentTarget.value })} />}
      </Head>
      <div class="body whole">
        {list === null && !error ? <div aria-busy="true" /> : (
          <Table label={t("nav.projects")} columns={columns} rows={rows} id={(p) => p.name} open={(p) => go(projectPath(p.name))} high={38}
            phone={{ high: 72, cell: (p) => <div class="twoline"><span class="row"><b>{p.name}</b><span class="space" /><span class="muted">{age(p.last_at)}</span></span><span class="row"><Counts counts={p.counts} /><span class="space" />{p.best && <span>{p.metric} <b>{value(p.best.value)}</b></span>}</span></div> }}
            empty={error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : <Empty title={word ? t("projects.nomatch", { word }) : t("projects.empty")}><p class="muted">{t("projects.how")}</p><Command text="cvlab run config.yaml" /></Empty>} />
        )}
      </div>
    </>
  );
}
