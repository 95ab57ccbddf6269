import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Detail, Located, RunFile, RunFiles } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { mt } from "../../i18n/media";
import { rt } from "../../i18n/results";
import { st } from "../../i18n/slicing";
import { age, bytes, exactly, number } from "../../lib/format";
import { get } from "../../lib/http";
import { baseName, fileAddress } from "../../media/data";
import { Viewer } from "../../media/viewer";
import { Empty } from "../../parts/empty";
import { Icon } from "../../parts/icon";
import { Refusal, Said } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Table, type Column } from "../../parts/table";
import { BestMark } from "./best";
import { rowsOf, treeOf, type Row } from "./tree";
import { Outside } from "./outside";

/** The maximum number of files in the first response, in each later one, and in total. */
const limits = { first: 1000, page: 10_000, all: 200_000 };

/** With this many files or fewer, all folders are open at first. */
const fewFiles = 30;

interface Found { files: readonly RunFile[]; last: RunFiles | null; built?: readonly string[]; incomplete: readonly RunFiles[]; error?: unknown }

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
      let incomplete: readonly RunFiles[] = [];
      let built: readonly string[] = [];
      let page: RunFiles | undefined;
      try {
        do {
          page = await get<RunFiles>(`/api/queue/${run.id}/files?${query}&limit=${page ? `${limits.page}&cursor=${page.next}` : limits.first}`, stop.signal);
          files = [...files, ...(page.files ?? [])];
          if (page.missing?.length) incomplete = [...incomplete, page];
          built = [...new Set([...built, ...(page.environments ?? [])])];
          const now = { files, incomplete, built, last: page };
          set((old) => (now.last.next && old && old.files.length > now.files.length ? old : now));
        } while (page.next && files.length < limits.all);
      } catch (e) {
        if (!stop.signal.aborted) set({ files, incomplete, last: null, error: e });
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

/** Names the files of these pages that are lost or unreachable. */
function Missing({ pages }: { pages: readonly RunFiles[] }) {
  const why = pages.find((p) => !p.lost) ?? pages[0];
  if (!why) return null;
  const files = pages.flatMap((p) => p.missing ?? []);
  return (
    <div class="missing-files" role="alert" tabIndex={0}>
      <p class={why.lost ? "bad" : "warn"}><Said of={why} field="missing_note" how /></p>
      <ul>{files.slice(0, limits.first).map((f) => <li key={f.path}>{f.path} <span class="muted">{bytes(f.size)}</span></li>)}</ul>
      {files.length > limits.first && <p class="muted">{t("run.somefiles", { count: number(limits.first) })}</p>}
    </div>
  );
}

/** The files of an attempt, for viewing and downloading. */
export function Files({ run, rank, query, best }: { run: Detail; rank: number; query: string; best: Located | null }) {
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
  const want = word.trim().normalize().toLowerCase();
  // Shipped code would bury the results, so it is listed only on request or if it matches the filter.
  const [withInputs, showInputs] = useState(false);
  const inputs = useMemo(() => files?.filter((f) => f.auxiliary).length ?? 0, [files]);
  const matching = useMemo(() => files?.filter((f) => (want ? f.path.normalize().toLowerCase().includes(want) : withInputs || !f.auxiliary)) ?? [], [files, want, withInputs]);
  const tree = useMemo(() => treeOf(matching, sort), [matching, sort]);
  // Folders are open if there are few files or a filter, until the user opens or closes them.
  const [choice, choose] = useState<{ all?: boolean; of: ReadonlyMap<string, boolean> }>({ of: new Map() });
  const allOpen = choice.all ?? (!!want || matching.length <= fewFiles);
  const rows = useMemo(() => rowsOf(tree, (folder) => choice.of.get(folder.path) ?? allOpen), [tree, choice, allOpen]);
  const flip = (r: Row, open = !r.open): void => choose({ ...choice, of: new Map(choice.of).set(r.path, open) });
  const viewable = useMemo(() => (shown ? rows.flatMap((r) => (r.file && viewOf(r.file) ? [r.file] : [])) : []), [rows, !shown]);
  const size = tree.reduce((sum, e) => sum + e.size, 0);
  if (!found || !files) return <Skeleton rows={8} />;
  if (!files.length && found.incomplete.length) return <Missing pages={found.incomplete} />;
  const at = viewable.findIndex((f) => f.path === shown);
  const name = (r: Row): JSX.Element => (
    <span class="branch" style={{ "--depth": r.depth }} data-path={r.path}>
      {r.file ? <a class="clip" href={fileAddress(from, "files", r.file)} download={baseName(r.path)} title={r.path}>{r.name}</a> : (
        <button type="button" class="bare" tabIndex={-1} aria-expanded={r.open} onClick={() => flip(r)}><Icon name="down" size={12} /><b class="clip">{r.name}</b></button>
      )}
      <BestMark best={best} path={r.path} />
    </span>
  );
  const kind = (r: Row): string => (r.file ? kindName(r.file) : rt("folder.files", { n: number(r.count) }));
  const changed = (r: Row): string => t("run.ago", { age: age(new Date(r.modified).toISOString()) });
  const columns: Column<Row>[] = [
    { id: "path", name: t("run.file"), sorts: true, cell: name },
    { id: "kind", name: t("run.kind"), width: "130px", cell: (r) => <span class="muted">{kind(r)}</span> },
    { id: "size", name: t("run.size"), width: "110px", end: true, sorts: true, descending: true, cell: (r) => bytes(r.size) },
    { id: "modified_at", name: t("run.changed"), width: "130px", end: true, sorts: true, descending: true, cell: (r) => <span class="muted" title={exactly(r.modified)}>{changed(r)}</span> },
    { id: "look", name: t("run.preview"), width: "100px", end: true, cell: (r) => r.file && viewOf(r.file) && <button type="button" class="bare" aria-label={t("run.preview.of", { name: r.path })} onClick={() => show(r.path)}>{t("run.preview")}</button> },
  ];
  const closed = rows.some((r) => !r.file && !r.open);
  const more = !!found.last?.next;
  return (
    <>
      <div class="bar-top">
        <input type="search" value={word} placeholder={t("run.files.filter")} aria-label={t("run.files.filter")} onInput={(e) => (search(e.currentTarget.value), choose({ of: new Map() }))} />
        <span class="muted" role="status">{more && files.length < limits.all ? mt("media.listing") : t("run.files.sum", { count: number(matching.length), size: bytes(size) })}</span>
        <span class="space" />
        {inputs > 0 && !want && <label class="row"><input type="checkbox" checked={withInputs} onChange={() => showInputs(!withInputs)} />{st("files.inputs", { count: number(inputs) })}</label>}
        {tree.some((e) => !e.file) && <button type="button" class="bare" onClick={() => choose({ all: closed, of: new Map() })}>{rt(closed ? "folder.expand" : "folder.collapse")}</button>}
        {run.status === "running" && <button type="button" onClick={() => again(round + 1)}>{t("run.files.refresh")}</button>}
        {files.length > 0 && <a class="button" href={`/api/queue/${run.id}/zip?${query}`} download>{t("run.files.all")}</a>}
      </div>
      <Missing pages={found.incomplete} />
      <Table label={t("run.files")} columns={columns} rows={rows} id={(r) => r.path} sort={sort} onSort={order} open={(r) => (r.file ? viewOf(r.file) && show(r.path) : flip(r))}
        keys={[{ keys: "ArrowRight", text: "open", run: (r) => flip(r, true) }, { keys: "ArrowLeft", text: "close", run: (r) => flip(r, false) }]}
        phone={{ high: 44, cell: (r) => <div class="row twig">{name(r)}<span class="muted small">{r.file ? "" : `${kind(r)} · `}{bytes(r.size)}</span></div> }}
        empty={<Empty title={found.error ? <Refusal error={found.error} silent={t("run.nofiles.now")} /> : found.last?.note ? <Said of={found.last} field="note" /> : t(files.length ? "run.files.nomatch" : "run.nofiles")} />} />
      {!!found.built?.length && <p class="pane-note muted">{st("built")} <code>{found.built.join(", ")}</code></p>}
      {found.last && <Outside of={found.last} look="pane-note muted" />}
      {(more ? files.length >= limits.all : !!found.error && files.length > 0) && <p class="pane-note muted">{t("run.somefiles", { count: number(files.length) })}</p>}
      {at >= 0 && <Viewer key={opened} from={from} file={viewable[at]!} kind={viewOf(viewable[at]!)} at={at} count={viewable.length} go={(to) => turn(viewable[to]!.path)} close={() => turn("")} />}
    </>
  );
}
