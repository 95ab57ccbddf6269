import { signal } from "@preact/signals";
import { change } from "../../actions/change";
import type { ReportSummary } from "../../api.gen";
import { language, t } from "../../i18n/i18n";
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
export function reportMenu(report: ReportSummary): Item[] {
  const path = `/reports/${report.id}`;
  if (report.deleted_at) return [{ text: t("reports.restore"), run: () => restore(report) }];
  return [
    report.may_edit && { text: t("reports.edit"), run: () => go(`${path}/edit`) },
    mayWrite() && { text: t("reports.duplicate"), run: () => go(`/reports/new?copy=${report.id}`) },
    { text: t("reports.link"), run: async () => (await copy(location.origin + path)) && toast(t("copied")) },
    { text: t("reports.export"), run: () => Object.assign(document.createElement("a"), { href: exportPath(report.id), download: "" }).click() },
    report.may_manage && "-",
    report.may_manage && { text: t("reports.delete"), bad: true, run: () => remove(report) },
  ];
}
