import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { Experiment, ProjectsAnswer } from "../api.gen";
import { t } from "../i18n/i18n";
import { useRead } from "../live/read";
import { Dialog } from "../parts/dialog";
import { toast } from "../parts/toast";
import { bulk } from "./change";

/** The fields of a run that renaming and moving need. */
type Run = Pick<Experiment, "id" | "name" | "label" | "project" | "status">;

interface Request { field: "name" | "project"; runs: readonly Run[] }

const request = signal<Request | null>(null);

/** Asks for a run's new name. */
export function rename(run: Run): void {
  request.value = { field: "name", runs: [run] };
}

/** Asks for the project that finished runs move to. */
export function moveToProject(runs: readonly Run[]): void {
  request.value = { field: "project", runs };
}

/** Returns the runs that can move to another project. */
export function movable<T extends Run>(runs: readonly T[]): T[] {
  return runs.filter((e) => ["completed", "failed", "cancelled"].includes(e.status));
}

/** The dialog of both actions. The frame renders it once. */
export function OrganizeDialog() {
  const [busy, setBusy] = useState(false);
  const r = request.value;
  if (!r) return null;
  const first = r.runs[0]!;
  const isMove = r.field === "project";
  const close = () => (request.value = null);
  const submit = async (value: string) => {
    if (busy) return;
    setBusy(true);
    const done = await bulk("patch", [...new Set(r.runs.map((e) => e.id))], { patch: { [r.field]: value } });
    setBusy(false);
    close(); // also after an error, because the dialog would cover its toast
    if (done?.length) toast(isMove ? t("organize.moved", { n: done.length, project: value }) : t("organize.renamed"));
  };
  return (
    <Dialog title={t(isMove ? "organize.move" : "organize.rename")} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        void submit(String(new FormData(e.currentTarget).get(r.field)).trim());
      }}>
        {isMove ? <ProjectField /> : (
          <label>{t("organize.name")}
            <input name="name" required autoFocus autoComplete="off" maxLength={200} defaultValue={first.label ? "" : first.name} placeholder={first.label} />
          </label>
        )}
        <div class="ends">
          <button class="main" aria-busy={busy}>{t(isMove ? "organize.move.yes" : "save")}</button>
        </div>
      </form>
    </Dialog>
  );
}

function ProjectField() {
  const projects = useRead<ProjectsAnswer>("/api/projects", 0).answer?.projects ?? [];
  return (
    <>
      <label>{t("organize.project")}<input name="project" required autoFocus autoComplete="off" maxLength={200} list="move-projects" /></label>
      <datalist id="move-projects">{projects.map((p) => <option key={p.name} value={p.name} />)}</datalist>
      <p class="muted small">{t("organize.move.help")}</p>
    </>
  );
}
