import { useMemo, useRef } from "preact/hooks";
import type { ReportsAnswer, ReportSummary } from "../../api.gen";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { age, exactly } from "../../lib/format";
import { useKeys } from "../../lib/keys";
import { go, place, setQuery } from "../../lib/router";
import { useRead } from "../../live/read";
import { Empty } from "../../parts/empty";
import { Icon } from "../../parts/icon";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Table, type Column } from "../../parts/table";
import { changes, mayWrite, reportMenu } from "./actions";
import { draftPath, drafts } from "./draft";

/** All reports, most recently edited first, below this browser's drafts. */
export function List() {
  const query = place.value.searchParams;
  const deleted = query.has("deleted");
  const word = query.get("text") ?? "";
  const { answer, error } = useRead<ReportsAnswer>(`/api/reports?deleted=${deleted}`, 30_000, [changes.value]);
  const field = useRef<HTMLInputElement>(null);
  const unsaved = useMemo(drafts, []);
  useKeys([
    { keys: "/", text: "reports.find", run: () => field.current!.focus() },
    ...(mayWrite() ? [{ keys: "n", text: "reports.new" as const, run: () => go("/reports/new") }] : []),
  ]);
  const rows = (answer?.reports ?? []).filter((r) => [r.title, r.project, r.author].some((x) => x.toLowerCase().includes(word.trim().toLowerCase())));
  const title = (r: ReportSummary) => <><a href={`/reports/${r.id}`}><b>{r.title}</b></a> {r.private && <span class="tag">{t("reports.private")}</span>}</>;
  const edited = (r: ReportSummary) => <span class="muted" title={exactly(r.edited_at)}>{t("reports.edited.by", { age: age(r.edited_at), user: r.edited_by })}</span>;
  const columns: Column<ReportSummary>[] = [
    { id: "title", name: t("reports.title"), cell: title },
    { id: "project", name: t("reports.project"), width: "18%", cell: (r) => r.project },
    { id: "author", name: t("reports.author"), width: "14%", cell: (r) => r.author },
    { id: "edited", name: t("reports.edited"), width: "22%", cell: edited },
  ];
  const start = mayWrite() && <a class="button main" href="/reports/new"><Icon name="add" size={14} />{t("reports.new")}</a>;
  const empty = error ? <Empty title={<Refusal error={error} silent={t("reports.silent")} />} />
    : word ? <Empty title={t("reports.nomatch", { word })} />
    : deleted ? <Empty title={t("reports.none.deleted")} />
    : <Empty title={t("reports.none")}><p class="muted">{t("reports.what")}</p>{start}</Empty>;
  return (
    <>
      <Head title={t("nav.reports")} help="reports">{start}</Head>
      <div class="body whole reports">
        <div class="bar-top">
          <nav class="tabs" aria-label={t("nav.reports")}>
            <a href="/reports" aria-current={deleted ? undefined : "page"}>{t("reports.all")}</a>
            <a href="/reports?deleted=1" aria-current={deleted ? "page" : undefined}>{t("reports.deleted")}</a>
          </nav>
          <input ref={field} type="search" placeholder={t("reports.find")} aria-label={t("reports.find")} value={word} onInput={(e) => setQuery({ text: e.currentTarget.value })} />
        </div>
        {!deleted && unsaved.length > 0 && (
          <p class="bar-top report-drafts">
            <span class="muted">{t("reports.drafts")}</span>
            {unsaved.map((d) => <a key={d.key} class="clip" href={draftPath(d)} title={exactly(d.at)}>{d.title || t("reports.untitled")}</a>)}
          </p>
        )}
        {!answer && !error ? <Skeleton rows={6} /> : (
          <Table label={t("nav.reports")} columns={columns} rows={rows} id={(r) => r.id} open={(r) => go(`/reports/${r.id}`)} menu={reportMenu} high={38} empty={empty}
            phone={{ high: 60, cell: (r) => <><p class="clip">{title(r)}</p><p class="clip small">{r.project && `${r.project} · `}{edited(r)}</p></> }} />
        )}
      </div>
    </>
  );
}
