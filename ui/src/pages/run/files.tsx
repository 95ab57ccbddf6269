import { useEffect, useMemo, useState } from "preact/hooks";
import type { Detail, RunFile, RunFiles } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { mt } from "../../i18n/media";
import { age, bytes, number } from "../../lib/format";
import { get } from "../../lib/http";
import { baseName, fileAddress } from "../../media/data";
import { Viewer } from "../../media/viewer";
import { Empty } from "../../parts/empty";
import { Refusal, Said } from "../../parts/said";
import { Table, type Column } from "../../parts/table";

/** The maximum number of files in the first response, in each later one, and in total. */
const limits = { first: 1000, page: 10_000, all: 200_000 };

const kinds = ["checkpoint", "metrics", "config", "log", "other"];
const natural = new Intl.Collator("en", { numeric: true }).compare;

interface Found { files: readonly RunFile[]; last: RunFiles | null; error?: unknown }

/**
 * Lists the files. The first page is shown immediately and later pages are appended. On a refresh,
 * the old list stays until the new one is complete.
 */
function useFiles(run: Detail, query: string, round: number): Found | null {
  const [found, set] = useState<Found | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    const look = async () => {
      let files: readonly RunFile[] = [];
      let page: RunFiles | undefined;
      try {
        do {
          page = await get<RunFiles>(`/api/queue/${run.id}/files?${query}&limit=${page ? `${limits.page}&cursor=${page.next}` : limits.first}`, stop.signal);
          // Sorting is fast, because all but the last page are already sorted.
          files = [...files, ...(page.files ?? [])].sort((a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind) || natural(a.path, b.path));
          const now = { files, last: page };
          set((old) => (now.last.next && old && old.files.length > now.files.length ? old : now));
        } while (page.next && files.length < limits.all);
      } catch (e) {
        if (!stop.signal.aborted) set({ files, last: null, error: e });
      }
    };
    void look();
    return () => stop.abort();
  }, [run.id, query, run.status, !run.files_deleted, round]);
  return found;
}

/** The preview type of a file, or "" for none. */
function viewOf(f: RunFile): string {
  return f.view || (/\.(txt|log|out|err|ya?ml|jsonl?|md|py|toml|cfg|ini|sh|xml|tex)$/i.test(f.path) ? "text" : "");
}

const kindName = (f: RunFile) => (f.view && (f.kind === "other" || f.view === "table") ? mt(`media.kind.${f.view as "image"}`) : t(`run.kind.${f.kind as "other"}`));

/** The files of an attempt, for viewing and downloading. */
export function Files({ run, rank, query }: { run: Detail; rank: number; query: string }) {
  const [round, again] = useState(0);
  const found = useFiles(run, query, round);
  const files = found?.files;
  const [shown, turn] = useState("");
  // A new dialog each time, even before the last reports closing.
  const [opened, count] = useState(0);
  const show = (path: string) => (turn(path), count(opened + 1));
  const [sort, order] = useState("");
  const [word, search] = useState("");
  const from = { id: run.id, rank };
  const sorted = useMemo(() => {
    const by = sort.replace("-", "") as "size" | "path" | "modified_at";
    if (!by || !files) return files ?? [];
    const list = files.toSorted((a, b) => (by === "size" ? a.size - b.size : by === "path" ? natural(a.path, b.path) : Date.parse(a[by]) - Date.parse(b[by])));
    return sort.startsWith("-") ? list.reverse() : list;
  }, [files, sort]);
  const rows = useMemo(() => {
    const want = word.trim().normalize().toLowerCase();
    return want ? sorted.filter((f) => f.path.normalize().toLowerCase().includes(want)) : sorted;
  }, [sorted, word]);
  const viewable = useMemo(() => (shown ? rows.filter(viewOf) : []), [rows, !shown]);
  const size = useMemo(() => rows.reduce((sum, f) => sum + f.size, 0), [rows]);
  if (!found || !files) return <div class="pane" aria-busy="true" />;
  const at = viewable.findIndex((f) => f.path === shown);
  const name = (f: RunFile) => <a href={fileAddress(from, "files", f)} download={baseName(f.path)}>{f.path}</a>;
  const columns: Column<RunFile>[] = [
    { id: "path", name: t("run.file"), sorts: true, cell: name },
    { id: "kind", name: t("run.kind"), width: "130px", cell: (f) => <span class="muted">{kindName(f)}</span> },
    { id: "size", name: t("run.size"), width: "110px", end: true, sorts: true, cell: (f) => bytes(f.size) },
    { id: "modified_at", name: t("run.changed"), width: "130px", end: true, sorts: true, cell: (f) => <span class="muted">{t("run.ago", { age: age(f.modified_at) })}</span> },
    { id: "look", name: t("run.preview"), width: "100px", end: true, cell: (f) => viewOf(f) && <button type="button" class="bare" aria-label={t("run.preview.of", { name: f.path })} onClick={() => show(f.path)}>{t("run.preview")}</button> },
  ];
  const more = !!found.last?.next;
  return (
    <>
      <div class="bar-top">
        <input type="search" value={word} placeholder={t("run.files.filter")} aria-label={t("run.files.filter")} onInput={(e) => search(e.currentTarget.value)} />
        <span class="muted" role="status">{more && files.length < limits.all ? mt("media.listing") : t("run.files.sum", { count: number(rows.length), size: bytes(size) })}</span>
        <span class="space" />
        {run.status === "running" && <button type="button" onClick={() => again(round + 1)}>{t("run.files.refresh")}</button>}
        {files.length > 0 && <a class="button" href={`/api/queue/${run.id}/zip?${query}`} download>{t("run.files.all")}</a>}
      </div>
      <Table label={t("run.files")} columns={columns} rows={rows} id={(f) => f.path} sort={sort} onSort={order} open={(f) => viewOf(f) && show(f.path)}
        phone={{ high: 52, cell: (f) => <><div class="clip">{name(f)}</div><span class="muted small">{bytes(f.size)} · {t("run.ago", { age: age(f.modified_at) })}</span></> }}
        empty={<Empty title={found.error ? <Refusal error={found.error} silent={t("run.nofiles.now")} /> : found.last?.note ? <Said of={found.last} field="note" /> : t(files.length ? "run.files.nomatch" : "run.nofiles")} />} />
      {(more ? files.length >= limits.all : !!found.error && files.length > 0) && <p class="pane-note muted">{t("run.somefiles", { count: number(files.length) })}</p>}
      {at >= 0 && <Viewer key={opened} from={from} file={viewable[at]!} kind={viewOf(viewable[at]!)} at={at} count={viewable.length} go={(to) => turn(viewable[to]!.path)} close={() => turn("")} />}
    </>
  );
}
