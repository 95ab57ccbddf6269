import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { change } from "../../actions/change";
import type { ProjectsAnswer, Report, ReportContent, ReportMerged } from "../../api.gen";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { when } from "../../lib/format";
import { Refused, send } from "../../lib/http";
import { useKeys } from "../../lib/keys";
import { go } from "../../lib/router";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Icon } from "../../parts/icon";
import { Refusal, Said } from "../../parts/said";
import { toast } from "../../parts/toast";
import { Content } from "./content";
import { changed, draftPath, dropDraft, fieldsOf, keepDraft, type Draft, type Fields } from "./draft";
import { Insert, kinds, type Choice, type Kind } from "./insert";
import { caretLine, insertBlock, selectLine } from "./textarea";

/**
 * The preview of a text, fetched shortly after typing pauses. Responses for older versions of the
 * text are ignored.
 */
function usePreview(text: string, author: string | undefined, first: ReportContent | null): { content: ReportContent | null; error: unknown } {
  const [got, set] = useState<{ content: ReportContent | null; error: unknown }>({ content: first, error: null });
  useEffect(() => {
    let current = true;
    const timer = setTimeout(() => send<ReportContent>("POST", "/api/reports/preview", { text, author }).then(
      (content) => current && set({ content, error: null }), (error: unknown) => current && set((was) => ({ ...was, error })),
    ), got.content ? 250 : 0);
    return () => {
      current = false;
      clearTimeout(timer);
    };
  }, [text]);
  return got;
}

/**
 * Rebases a draft on the newest revision. Title, project and sharing follow that revision unless
 * this user has changed them.
 */
function rebased(d: Draft, { text, newest }: ReportMerged): Draft {
  const [mine, base, theirs] = [fieldsOf(d), fieldsOf(d.base), fieldsOf(newest)];
  const pick = <K extends keyof Fields>(name: K): Fields[K] => (mine[name] === base[name] ? theirs[name] : mine[name]);
  return { ...d, text, title: pick("title"), project: pick("project"), shared: pick("shared"), base: { ...theirs, revision: newest.revision } };
}

/**
 * The editor: Markdown next to its preview. Every change is stored in the browser until it is saved
 * or discarded.
 */
export function Writer({ first, report }: { first: Draft; report: Report | null }) {
  const [draft, setDraft] = useState(first);
  const newest = useRef(first);
  const [stored, setStored] = useState(true);
  const [failure, fail] = useState<unknown>(null);
  const [merged, setMerged] = useState("");
  const [inserting, ask] = useState<Kind | null>(null);
  const [pane, showPane] = useState<"text" | "preview">("text");
  const area = useRef<HTMLTextAreaElement>(null);
  const title = useRef<HTMLInputElement>(null);
  const preview = useRef<HTMLDivElement>(null);
  const choice = useRef<Choice | null>(null);
  const saving = useRef(false);
  const projects = useRead<ProjectsAnswer>("/api/projects", 0).answer?.projects ?? [];
  const { content, error } = usePreview(draft.text, report?.author, report?.text === first.text ? report.content : null);
  const isNew = draft.base.revision === 0;
  const manages = isNew || !!report?.may_manage;

  const keep = (next: Draft) => {
    setDraft((newest.current = next));
    if (!changed(next)) return dropDraft(next.key);
    setStored(keepDraft(next));
    // So that a reload finds the draft.
    if (isNew && !location.search.includes(next.key)) go(draftPath(next), true);
  };
  const edit = (fields: Partial<Fields>) => keep({ ...newest.current, ...fields, at: Date.now() });
  const saved = (answer: Report, sent: Draft) => {
    const now = newest.current;
    dropDraft(sent.key);
    const typedSince = JSON.stringify(fieldsOf(now)) !== JSON.stringify(fieldsOf(sent));
    if (typedSince) keepDraft({ ...now, key: `${answer.id}`, base: { ...fieldsOf(answer), revision: answer.revision } });
    if (area.current) go(`/reports/${answer.id}`, true); // unless the user has navigated away
    toast(t("reports.saved"));
  };
  const attempt = async (): Promise<void> => {
    const d = newest.current;
    const body = { title: d.title, text: d.text, ...(manages && { project: d.project, shared: d.shared }) };
    try {
      return saved(await (isNew ? send<Report>("POST", "/api/reports", body) : send<Report>("PATCH", `/api/reports/${d.key}`, { ...body, revision: d.base.revision })), d);
    } catch (e) {
      if (!(e instanceof Refused) || e.status !== 412) throw e;
    }
    const { text } = newest.current;
    const both = await send<ReportMerged>("POST", `/api/reports/${d.key}/merge`, { base: d.base.text, text });
    if (newest.current.text !== text) return attempt(); // edited in the meantime: merge again
    keep(rebased(newest.current, both));
    if (both.conflicts > 0) return setMerged(t("reports.conflicts", { user: both.newest.edited_by, n: both.conflicts }));
    toast(t("reports.merged", { user: both.newest.edited_by }), { lasts: 8 });
    return attempt();
  };
  const save = async () => {
    if (saving.current || !title.current!.reportValidity()) return;
    const conflict = newest.current.text.split("\n").findIndex((line) => line.startsWith("<<<<<<< "));
    if (merged && conflict >= 0) return jump(conflict + 1);
    if (!isNew && !changed(newest.current)) return go(`/reports/${draft.key}`, true);
    saving.current = true;
    fail(null);
    setMerged("");
    await attempt().catch(fail);
    saving.current = false;
  };
  const saveCopy = async () => {
    const d = newest.current;
    const answer = await change<Report>("POST", "/api/reports", fieldsOf(d));
    if (answer) saved(answer, d);
  };
  const discard = () => {
    const d = newest.current;
    dropDraft(d.key);
    go(isNew ? "/reports" : `/reports/${d.key}`, true);
    if (changed(d)) toast(t("reports.discarded"), { undo: () => (keepDraft(d), go(draftPath(d))) });
  };
  const jump = (line: number) => {
    showPane("text");
    setTimeout(() => area.current && selectLine(area.current, line));
  };

  useKeys([{ keys: "Ctrl+Enter", text: "reports.save", run: () => void save() }]);
  useLayoutEffect(() => (first.title ? area : title).current!.focus(), []);
  useEffect(() => {
    const warn = (e: Event) => e.preventDefault();
    if (!stored) addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, [stored]);
  useEffect(() => { // the preview follows the caret
    const line = document.activeElement === area.current && changed(draft) ? caretLine(area.current!) : 0;
    [...preview.current!.querySelectorAll<HTMLElement>("[data-line]")].findLast((e) => Number(e.dataset.line) <= line)?.scrollIntoView({ block: "nearest" });
  }, [content]);

  const problems = content?.problems ?? [];
  const exposed = content?.private_projects?.find(() => !projects.some((p) => p.name === draft.project && p.private) && projects.length > 0);
  const foreign = !isNew && (report ? !report.may_edit || !!report.deleted_at : true);
  return (
    <>
      <Head title={t(isNew ? "reports.new" : "reports.editing")} help="reports#blocks">
        <button type="button" onClick={discard}>{t(changed(draft) ? "reports.discard" : "reports.leave")}</button>
        <Act class="main" run={save} title="Ctrl+Enter">{t("reports.save")}</Act>
      </Head>
      {(!!failure || foreign) && (
        <p class="banner grave" role="alert">
          <span>{failure ? <Refusal error={failure} silent={t("reports.unsaved")} /> : t("reports.foreign")}</span>
          {!isNew && <Act run={saveCopy}>{t("reports.savecopy")}</Act>}
        </p>
      )}
      {merged && <p class="banner" role="alert">{merged}</p>}
      {!stored && <p class="banner grave" role="alert">{t("reports.nostorage")}</p>}
      <div class="body whole report-editor" data-pane={pane} onKeyDown={(e) => {
        if (e.code === "KeyS" && (e.ctrlKey || e.metaKey)) {
          e.preventDefault();
          void save();
        }
      }}>
        <div class="bar-top">
          <input ref={title} name="title" required pattern=".*\S.*" maxLength={200} placeholder={t("reports.title")} aria-label={t("reports.title")} value={draft.title} onInput={(e) => edit({ title: e.currentTarget.value })} />
          <label>{t("reports.project")}
            <select name="belongs" value={draft.project} disabled={!manages} onChange={(e) => edit({ project: e.currentTarget.value })}>
              <option value="">{t("reports.noproject")}</option>
              {[...new Set([draft.project, ...projects.map((p) => p.name)])].filter(Boolean).map((name) => <option key={name} value={name}>{name}</option>)}
            </select>
          </label>
          <label><input type="checkbox" name="shared" checked={draft.shared} disabled={!manages} onChange={(e) => edit({ shared: e.currentTarget.checked })} />{t("reports.shared")}</label>
        </div>
        <div class="bar-top">
          {kinds.map((kind) => <button key={kind} type="button" aria-label={t(`reports.insert.${kind}`)} onClick={() => (showPane("text"), ask(kind))}><Icon name="add" size={12} />{t(`reports.${kind}`)}</button>)}
          <div class="tabs report-panes">
            {(["text", "preview"] as const).map((x) => <button key={x} type="button" aria-pressed={pane === x} onClick={() => showPane(x)}>{t(`reports.${x}`)}</button>)}
          </div>
          <span class="muted small clip report-status">{changed(draft) && stored && t("reports.kept", { time: when(draft.at) })}</span>
        </div>
        <div class="report-split">
          <div class="report-source">
            <textarea ref={area} name="text" data-begin aria-label={t("reports.markdown")} placeholder={t("reports.placeholder")} spellcheck={false} value={draft.text} onInput={(e) => edit({ text: e.currentTarget.value })} />
            <div class="report-problems" role="status">
              {!!error && <p class="bad"><Refusal error={error} silent={t("reports.silent")} /></p>}
              {exposed && <p class="warn">{t("reports.exposed", { project: exposed })}</p>}
              {problems.map((p, i) => <p key={i}><button type="button" class="bare bad" onClick={() => jump(p.line)}>{t("reports.line", { line: p.line })}</button> <Said of={p} field="message" /></p>)}
            </div>
          </div>
          <div ref={preview} class="report-sheet" tabIndex={0} role="region" aria-label={t("reports.preview")}>
            <article>
              <p class="report-title">{draft.title}</p>
              {content && <Content content={content} />}
            </article>
          </div>
        </div>
      </div>
      {inserting && (
        <Insert kind={inserting} projects={projects} choice={choice.current ?? { project: draft.project || (projects[0]?.name ?? ""), sweep: "", runs: "", search: "" }} close={() => ask(null)} insert={(text, chosen) => {
          choice.current = chosen;
          ask(null);
          // After the dialog has restored the focus.
          setTimeout(() => area.current && insertBlock(area.current, text));
        }} />
      )}
    </>
  );
}
