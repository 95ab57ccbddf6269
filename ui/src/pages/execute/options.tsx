import { useState } from "preact/hooks";
import type { Spec } from "../../api.gen";
import { priorities, reserved } from "../../actions/experiments";
import { choices } from "../../actions/resumable";
import { t } from "../../i18n/i18n";
import { it } from "../../i18n/inside";
import { st } from "../../i18n/slicing";
import { setQuery } from "../../lib/router";
import { MenuButton } from "../../parts/menu";
import { DatasetPicker } from "./dataset-picker";
import { deviceOf, DevicePicker, words } from "./device";
import { draft, isScript, isSlurmJob, revise } from "./draft";

/**
 * The options next to the config. Each shows the plan's value, which comes from the config unless
 * the user overrides it here.
 */
export function Options({ device, spec }: { device: string; spec: Spec | undefined }) {
  const [picking, pick] = useState(false);
  const d = draft.value;
  const planned = (spec?.options ?? {}) as Record<string, unknown>;
  const resumable = d.resumable ?? planned.resumable;
  const place = (next: string) => setQuery({ device: next === "any" ? null : next });
  return (
    <>
      <label>{t("execute.device")}
        <MenuButton class={device ? "chosen" : ""} label={t("execute.device")} items={() => [
          { text: t("execute.device.config"), on: !device, run: () => place("any") },
          { text: t("execute.device.cpu"), on: device === "cpu", run: () => place("cpu") },
          { text: t("execute.device.pick"), run: () => pick(true) },
        ]}>{device || !spec ? words(device) : deviceOf(spec)}</MenuButton>
      </label>
      <label class={d.cpus ? "" : "rare"} title={it("cpus.what")}>{it("cpus")}
        <input type="number" name="cpus" class="amount" min={0} value={d.cpus ?? ""} placeholder={`${planned.cpus ?? it("auto")}`} onInput={(e) => revise({ cpus: e.currentTarget.value })} />
      </label>
      <label class={d.memory ? "" : "rare"} title={it("memory.what")}>{t("memory")}
        <input type="text" name="memory" class="amount" value={d.memory ?? ""} placeholder={`${planned.memory ?? it("auto")}`} onInput={(e) => revise({ memory: e.currentTarget.value })} />
      </label>
      <DatasetPicker />
      <label>{t("queue.priority")}
        <select value={d.priority ?? priorities.find((p) => p === planned.priority) ?? "normal"} onChange={(e) => revise({ priority: priorities.find((p) => p === e.currentTarget.value)! })}>
          {priorities.map((p) => <option key={p} value={p} disabled={!!reserved(p)}>{t(`queue.priority.${p}`)}</option>)}
        </select>
      </label>
      <label title={t("preemptible.what")}>
        <input type="checkbox" name="preemptible" checked={d.preemptible ?? planned.preemptible === true} onChange={(e) => revise({ preemptible: e.currentTarget.checked })} />{t("preemptible")}
      </label>
      <label title={st("resumable.what")}>{st("resumable")}
        <select name="resumable" value={resumable === true ? "yes" : resumable === false ? "no" : "auto"} onChange={({ currentTarget: { value } }) => revise({ resumable: value === "auto" ? null : value === "yes" })}>
          {choices.map((c) => <option key={c} value={c}>{st(`resumable.${c}`)}</option>)}
        </select>
      </label>
      {isScript(d.config) && (
        <label title={t("execute.sbatch.what")}>
          <input type="checkbox" name="sbatch" checked={isSlurmJob(d)} onChange={(e) => revise({ sbatch: e.currentTarget.checked })} />{t("execute.sbatch")}
        </label>
      )}
      <label class="rare">{t("execute.retries")}<input type="number" min={0} value={d.retries ?? ""} placeholder={`${spec?.retries ?? 0}`} onInput={(e) => revise({ retries: e.currentTarget.value })} /></label>
      <label class="rare" title={t("resume.clean.what")}>
        <input type="checkbox" name="resume" checked={(d.resume ?? planned.resume) === "clean"} onChange={(e) => revise({ resume: e.currentTarget.checked ? "clean" : "in-place" })} />{t("resume.clean")}
      </label>
      <label class="rare" title={it("restart.what")}>
        <input type="checkbox" name="on_stall" checked={(d.onStall ?? planned.on_stall) === "restart"} onChange={(e) => revise({ onStall: e.currentTarget.checked ? "restart" : "report" })} />{it("restart")}
      </label>
      <label class={d.name ? "" : "rare"}>{t("execute.name")}<input type="text" maxLength={200} value={d.name ?? ""} placeholder={t("execute.name.hint")} onInput={(e) => revise({ name: e.currentTarget.value })} /></label>
      {picking && <DevicePicker device={device} take={place} close={() => pick(false)} />}
    </>
  );
}
