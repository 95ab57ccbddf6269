import { useState } from "preact/hooks";
import type { Project, SweepsAnswer } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { useRead } from "../../live/read";
import { Dialog } from "../../parts/dialog";
import { ValueOptions } from "../../parts/means";
import { shownName } from "../../lib/label";

export const kinds = ["chart", "table", "pictures"] as const;
export type Kind = (typeof kinds)[number];

/** The Markdown of a block, omitting empty options. */
export function blockText(kind: Kind, options: Record<string, string | undefined>): string {
  const lines = Object.entries(options).filter(([, value]) => value?.trim()).map(([name, value]) => `${name}: ${value!.trim()}\n`);
  return `\`\`\`${kind}\n${lines.join("")}\`\`\`\n`;
}

/** The experiments that a block shows. The editor remembers the choice for the next block. */
export interface Choice { project: string; sweep: string; runs: string; search: string }

interface Props {
  kind: Kind;
  projects: readonly Project[];
  choice: Choice;
  insert: (text: string, choice: Choice) => void;
  close: () => void;
}

/** A form for inserting a block, so that users need not know its options. */
export function Insert({ kind, projects, choice: first, insert, close }: Props) {
  const [choice, choose] = useState(first);
  const set = (change: Partial<Choice>) => choose({ ...choice, ...change });
  const sweeps = useRead<SweepsAnswer>(`/api/sweeps?project=${encodeURIComponent(choice.project)}`, 0).answer?.sweeps?.slice(0, 200) ?? [];
  const project = choice.project || sweeps.find((s) => `${s.id}` === choice.sweep)?.project;
  const metrics = [...new Set(projects.filter((p) => !project || p.name === project).flatMap((p) => p.metrics ?? []))].slice(0, 60);
  const submit = (form: HTMLFormElement) => {
    const data = new FormData(form);
    const field = (name: string) => (data.get(name) as string | null) ?? "";
    const which = choice.runs.trim() ? { runs: choice.runs } : choice.sweep ? { sweep: choice.sweep } : { project: choice.project };
    insert(blockText(kind, {
      ...which, search: choice.search, top: field("top"), metrics: (data.getAll("metrics") as string[]).map((m) => (m.includes(",") ? `"${m}"` : m)).join(", "),
      smoothing: field("smoothing"), log: field("log"), columns: field("columns"), at: field("at"), by: field("by"), files: field("files"), count: field("count"),
    }), choice);
  };
  return (
    <Dialog title={t(`reports.insert.${kind}`)} close={close}>
      <form class="fields report-insert" onSubmit={(e) => (e.preventDefault(), submit(e.currentTarget))}>
        <label>{t("reports.project")}
          <select name="project" value={choice.project} autoFocus required={!choice.sweep && !choice.runs.trim() && !choice.search.trim()} onChange={(e) => set({ project: e.currentTarget.value, sweep: "" })}>
            <option value="">{t("reports.any")}</option>
            {projects.map((p) => <option key={p.name} value={p.name}>{p.name}</option>)}
          </select>
        </label>
        <label>{t("reports.sweep")}
          <select name="sweep" value={choice.sweep} onChange={(e) => set({ sweep: e.currentTarget.value })}>
            <option value="">{t("reports.any")}</option>
            {sweeps.map((s) => <option key={s.id} value={s.id}>#{s.id} {shownName(s)} ({s.total})</option>)}
          </select>
        </label>
        <label>{t("reports.runs")}<input name="runs" placeholder="12, 14, 20-25" value={choice.runs} onInput={(e) => set({ runs: e.currentTarget.value })} /></label>
        <label>{t("reports.search")}<input name="search" placeholder="tag:baseline lr<0.01" value={choice.search} onInput={(e) => set({ search: e.currentTarget.value })} /></label>
        <label>{t("reports.top")}<input name="top" type="number" min={1} placeholder={{ chart: "8", table: "20", pictures: "4" }[kind]} /></label>
        {kind === "chart" && (
          <>
            <label>{t("reports.smoothing")}<input name="smoothing" type="number" min={0} max={0.999} step="any" placeholder="0" /></label>
            {metrics.length > 0 && (
              <fieldset>
                <legend>{t("reports.metrics")}</legend>
                <div>{metrics.map((m) => <label key={m} class="report-tick"><input type="checkbox" name="metrics" value={m} />{m}</label>)}</div>
              </fieldset>
            )}
            <label class="report-tick"><input type="checkbox" name="log" value="y" />{t("reports.log")}</label>
          </>
        )}
        {kind === "table" && <label>{t("reports.columns")}<input name="columns" placeholder={[...metrics.slice(0, 1), "lr", "duration"].join(", ")} /></label>}
        {kind === "table" && (
          <>
            <label>{t("means.at")}<select name="at"><ValueOptions /></select></label>
            <label>{t("reports.by")}<input name="by" placeholder="auto" /></label>
          </>
        )}
        {kind === "pictures" && (
          <>
            <label>{t("reports.count")}<input name="count" type="number" min={1} max={24} placeholder="1" /></label>
            <label>{t("reports.files")}<input name="files" placeholder="samples/*.png" /></label>
          </>
        )}
        <div class="ends"><button class="main">{t("reports.insert")}</button></div>
      </form>
    </Dialog>
  );
}
