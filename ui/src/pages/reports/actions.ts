import { signal } from "@preact/signals";
import { change } from "../../actions/change";
import type { Report, ReportSummary } from "../../api.gen";
import { language, t } from "../../i18n/i18n";
import { get } from "../../lib/http";
import { go, place } from "../../lib/router";
import { me } from "../../live/live";
import { copy } from "../../parts/copy";
import type { Item } from "../../parts/menu";
import { toast } from "../../parts/toast";

/**
 * Counts the deletions and restorations in this tab. Lists and reports are refetched after each.
 */
export const changes = signal(0);

export const mayWrite = (): boolean => me.value?.role !== "viewer";

export const exportPath = (id: number): string => `/api/reports/${id}/export?language=${language.value}`;

const privateExportPath = (id: number): string => `${exportPath(id)}&include_private=true`;

const download = (href: string) => Object.assign(document.createElement("a"), { href, download: "" }).click();

/** The projects whose runs the user sees in a report, but not in its export. */
const omittedProjects = (report: Report): string[] => (report.content.private_projects ?? []).filter((p) => p !== report.project);

/** Tells the user what the export of a report omits. The file itself must not name those projects. */
export function noteOmitted(report: Report): void {
  const projects = omittedProjects(report).join(", ");
  const link = { text: t("reports.export.private"), href: privateExportPath(report.id) };
  if (projects) toast(t("reports.export.omits", { projects }), { lasts: 20, ...(report.may_manage && { link }) });
}

function exportReport(id: number): void {
  download(exportPath(id));
  get<Report>(`/api/reports/${id}`).then(noteOmitted, () => {}); // the download fails too
}

export async function restore(report: ReportSummary): Promise<void> {
  if (!(await change("POST", `/api/reports/${report.id}/restore`))) return;
  changes.value++;
  toast(t("reports.restored", { title: report.title }), { link: { text: t("reports.open"), href: `/reports/${report.id}` } });
}

async function remove(report: ReportSummary): Promise<void> {
  if (!(await change("DELETE", `/api/reports/${report.id}`))) return;
  if (place.peek().pathname === "/reports") changes.value++;
  else go("/reports");
  toast(t("reports.removed", { title: report.title }), { undo: () => restore(report) });
}

/** The menu items of a report. */
export function reportMenu(report: ReportSummary | Report): Item[] {
  const path = `/reports/${report.id}`;
  if (report.deleted_at) return [{ text: t("reports.restore"), run: () => restore(report) }];
  const mayIncludePrivate = report.may_manage && "content" in report && omittedProjects(report).length > 0;
  return [
    report.may_edit && { text: t("reports.edit"), run: () => go(`${path}/edit`) },
    mayWrite() && { text: t("reports.duplicate"), run: () => go(`/reports/new?copy=${report.id}`) },
    { text: t("reports.link"), run: async () => (await copy(location.origin + path)) && toast(t("copied")) },
    { text: t("reports.export"), run: () => exportReport(report.id) },
    mayIncludePrivate && { text: t("reports.export.private"), run: () => download(privateExportPath(report.id)) },
    report.may_manage && "-",
    report.may_manage && { text: t("reports.delete"), bad: true, run: () => remove(report) },
  ];
}
