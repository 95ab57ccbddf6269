import { change } from "../../actions/change";
import type { Detail } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { st } from "../../i18n/slicing";
import { Command } from "../../parts/copy";
import { Dialog } from "../../parts/dialog";

const fields = ["gpus", "gpu_memory", "cpus", "memory"] as const;

/** A dialog that retries the run at path with other resources. */
export function RetryWith({ path, close }: { path: string; close: () => void }) {
  const submit = async (form: HTMLFormElement) => {
    const typed = [...new FormData(form)].map(([key, v]) => [key, `${v}`.trim()] as const).filter(([, v]) => v);
    const body = Object.fromEntries(typed.map(([key, v]) => [key, key.endsWith("memory") ? v : Number(v)]));
    if (await change("POST", `${path}/retry`, body)) close();
  };
  return (
    <Dialog title={st("retry.resources")} close={close}>
      <form id="retry-resources" onSubmit={(e) => (e.preventDefault(), void submit(e.currentTarget))}>
        {fields.map((key) => (
          <p key={key}><label class="row">{st(`retry.${key}`)} <input name={key} type="text" pattern={key.endsWith("memory") ? undefined : "[0-9]*"} placeholder={st("retry.unchanged")} /></label></p>
        ))}
        <button type="submit" class="main">{t("run.retry")}</button>
      </form>
    </Dialog>
  );
}

/** Says what a retry reuses, and how to run a fix instead. */
export function RunAFix({ run }: { run: Detail }) {
  const reuses = !!run.spec.code || !!run.spec.inputs?.some((x) => x.kind === "environment");
  return (
    <p class="run-fix">
      {reuses && <><span class="muted">{st("retry.reuses")}</span><Command text={`cvlab rerun ${run.id} --current`} /></>}
      <a href={`/execute?from=${run.id}`}>{st("retry.edit")}</a>
    </p>
  );
}
