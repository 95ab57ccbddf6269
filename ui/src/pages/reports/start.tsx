import { useEffect, useState } from "preact/hooks";
import type { Report, ReportContent, ReportPicturesAnswer } from "../../api.gen";
import { Head } from "../../app/frame";
import { language, t } from "../../i18n/i18n";
import { get, send } from "../../lib/http";
import { Empty } from "../../parts/empty";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { mayWrite } from "./actions";
import { picturesPath } from "./blocks";
import { fieldsOf, readDraft, type Draft, type Fields } from "./draft";
import { blockText } from "./insert";
import { Writer } from "./writer";

/** Opens the editor once its initial text has loaded. */
function Opening({ load }: { load: () => Promise<{ draft: Draft; report: Report | null }> }) {
  const [first, set] = useState<Awaited<ReturnType<typeof load>> | null>(null);
  const [error, fail] = useState<unknown>(null);
  useEffect(() => void load().then(set, fail), []);
  if (first && mayWrite()) return <Writer first={first.draft} report={first.report} />;
  const why = !mayWrite() ? t("reports.viewer") : !!error && <Refusal error={error} silent={t("reports.silent")} />;
  return <><Head title={t("nav.reports")} help="reports" />{why ? <Empty title={why}><a href="/reports">{t("reports.list")}</a></Empty> : <Skeleton rows={8} />}</>;
}

/**
 * Edits a report, starting from its draft if there is one. The draft opens even if the report is no
 * longer readable.
 */
export function SavedReport({ id }: { id: string }) {
  return (
    <Opening load={async () => {
      const draft = readDraft(id);
      try {
        const report = await get<Report>(`/api/reports/${id}`);
        return { report, draft: draft ?? { ...fieldsOf(report), key: id, base: { ...fieldsOf(report), revision: report.revision }, at: 0 } };
      } catch (e) {
        if (!draft) throw e;
        return { draft, report: null };
      }
    }} />
  );
}

/**
 * Starts a new report: empty, as a copy (?copy=ID), or about some experiments (?runs=1,2 or
 * ?project=P&sweep=ID).
 */
export function NewReport({ query }: { query: URLSearchParams }) {
  return (
    <Opening load={async () => {
      const kept = readDraft(query.get("draft") ?? "");
      if (kept) return { draft: kept, report: null };
      const fields = await firstFields(query);
      return { report: null, draft: { ...fields, key: `new-${Math.random().toString(36).slice(2)}`, base: { ...fields, revision: 0 }, at: 0 } };
    }} />
  );
}

async function firstFields(query: URLSearchParams): Promise<Fields> {
  if (query.has("copy")) {
    const report = await get<Report>(`/api/reports/${Number(query.get("copy"))}`);
    return { ...fieldsOf(report), title: t("reports.copyof", { title: report.title }).slice(0, 200) };
  }
  const [runs, project, sweep] = ["runs", "project", "sweep"].map((name) => (query.get(name) ?? "").replace(/[\r\n]/g, " ").trim()) as [string, string, string];
  if (!runs && !project && !sweep) return { title: "", text: "", project: "", shared: false };
  const which = runs ? { runs: runs.split(",").join(", ") } : sweep ? { sweep } : { project };
  const pictures = blockText("pictures", which);
  const found = await send<ReportContent>("POST", "/api/reports/preview", { text: pictures });
  const best = found.blocks?.[0]?.runs ?? [];
  const pictured = best.length > 0 && (await get<ReportPicturesAnswer>(picturesPath(best)).then((a) => a.runs?.some((r) => r.pictures?.length), () => false));
  const text = [
    `## ${t("reports.start.curves")}\n`, blockText("chart", which),
    `## ${t("reports.start.results")}\n`, blockText("table", which),
    ...(pictured ? [`## ${t("reports.start.pictures")}\n`, pictures] : []),
    `## ${t("reports.start.next")}\n`,
  ].join("\n");
  const day = new Intl.DateTimeFormat(language.value, { dateStyle: "medium" }).format(Date.now());
  const name = [project, sweep && t("reports.start.sweep", { id: sweep })].filter(Boolean).join(" ") || t("reports.start.comparison");
  return { title: `${name}, ${day}`, text, project: found.private_projects?.[0] ?? project, shared: false };
}
