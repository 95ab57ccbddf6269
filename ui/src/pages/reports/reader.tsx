import { useEffect } from "preact/hooks";
import type { Report } from "../../api.gen";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { when } from "../../lib/format";
import { Refused } from "../../lib/http";
import { useKeys } from "../../lib/keys";
import { go, place } from "../../lib/router";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Empty } from "../../parts/empty";
import { MenuButton } from "../../parts/menu";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { changes, exportPath, noteOmitted, reportMenu, restore } from "./actions";
import { pace } from "./blocks";
import { Content } from "./content";
import { readDraft } from "./draft";

/**
 * The read-only view of a report. It updates when its experiments change or other users edit it.
 */
export function Reader({ id }: { id: string }) {
  const { answer, error } = useRead<Report>(`/api/reports/${id}`, pace, [changes.value]);
  // Deleted or made private in the meantime.
  const report = error instanceof Refused && error.status < 500 ? null : answer;
  const edits = !!report?.may_edit && !report.deleted_at;
  const heading = place.value.hash;
  useKeys(edits ? [{ keys: "e", text: "reports.edit", run: () => go(`/reports/${id}/edit`) }] : []);
  useEffect(() => {
    [...document.querySelectorAll(".report-text [id]")].find((h) => new URL(`#${h.id}`, location.href).hash === heading)?.scrollIntoView();
  }, [heading, !!report]);
  if (!report) {
    return <><Head title={t("nav.reports")} help="reports" />{error ? <Empty title={<Refusal error={error} silent={t("reports.silent")} />}><a href="/reports">{t("reports.list")}</a></Empty> : <Skeleton rows={8} />}</>;
  }
  return (
    <div class="report-page">
      <Head title={report.title} help="reports">
        {edits && <a class="button" href={`/reports/${id}/edit`}>{t("reports.edit")}</a>}
        {!report.deleted_at && <a class="button" href={exportPath(report.id)} download onClick={() => noteOmitted(report)}>{t("reports.export")}</a>}
        <MenuButton label={t("reports.more")} items={() => reportMenu(report)} />
      </Head>
      {report.deleted_at && <p class="banner">{t("reports.isdeleted", { time: when(report.deleted_at) })} <Act run={() => restore(report)}>{t("reports.restore")}</Act></p>}
      {edits && readDraft(id) && <p class="banner">{t("reports.hasdraft")} <a href={`/reports/${id}/edit`}>{t("reports.continue")}</a></p>}
      <div class="body report-sheet" tabIndex={0} role="region" aria-label={t("reports.report")} data-begin>
        <article>
          <p class="report-title" aria-hidden="true">{report.title}</p>
          <p class="muted report-about">
            {t("reports.about", { author: report.author, time: when(report.edited_at), user: report.edited_by })}
            {report.project && <> · <a href={`/projects/${encodeURIComponent(report.project)}`}>{report.project}</a></>}
            {report.private && <> <span class="tag">{t("reports.private")}</span></>}
          </p>
          <Content content={report.content} steady />
        </article>
      </div>
    </div>
  );
}
