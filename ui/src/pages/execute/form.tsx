import type { ComponentChildren, JSX } from "preact";
import { useId, useState } from "preact/hooks";
import type { Dataset, DatasetsAnswer, Project, Spec } from "../../api.gen";
import { change } from "../../actions/change";
import { priorities, reserved } from "../../actions/experiments";
import { choices } from "../../actions/resumable";
import { dt } from "../../i18n/datasets";
import { et } from "../../i18n/execute";
import { t } from "../../i18n/i18n";
import { it } from "../../i18n/inside";
import { st } from "../../i18n/slicing";
import { bytes, when } from "../../lib/format";
import { kept } from "../../lib/keep";
import { go, setQuery } from "../../lib/router";
import { devices, me } from "../../live/live";
import { useRead } from "../../live/read";
import { defaultGPUs, gpuCount } from "../../parts/request";
import { MenuButton } from "../../parts/menu";
import { Select } from "../../parts/select";
import { toast } from "../../parts/toast";
import { DevicePicker } from "./device";
import { draft, isScript, isSlurmJob, revise } from "./draft";
import type { Value } from "./yaml";

/** The options of a draft, which the form reads and writes. */
export interface Options {
  values: Readonly<Record<string, Value>>;
  /** Applies several changes at once. An empty value removes its option. */
  set: (changes: Readonly<Record<string, Value>>) => void;
}

const expanded = kept("execute-more", false);
const listOf = (v: Value | undefined): readonly string[] => (typeof v === "string" ? [v].filter(Boolean) : v ?? []);
const textOf = (v: Value | undefined): string => (typeof v === "string" ? v : v ? `[${v.join(", ")}]` : "");

/** A labeled control. extra is a second control beside it. */
function Field({ label, hint, half, extra, children }: { label: string; hint?: string; half?: boolean; extra?: ComponentChildren; children: ComponentChildren }): JSX.Element {
  return <div class={half ? "option half" : "option"}><label title={hint}><span>{label}</span>{children}</label>{extra}</div>;
}

/** A text input for an option. Spaces around the value stay in the input, but not in the config. */
function Text({ name, options, placeholder, suggestions }: { name: string; options: Options; placeholder: string; suggestions?: readonly string[] }): JSX.Element {
  const [typed, setTyped] = useState("");
  const id = useId();
  const value = textOf(options.values[name]);
  return (
    <>
      <input type="text" name={name} value={typed.trim() === value ? typed : value} placeholder={placeholder} autocomplete="off" spellcheck={false} {...(suggestions && { list: id })} onInput={(e) => {
        setTyped(e.currentTarget.value);
        options.set({ [name]: e.currentTarget.value.trim() });
      }} />
      {suggestions && <datalist id={id}>{suggestions.map((s) => <option key={s} value={s} />)}</datalist>}
    </>
  );
}

/** The machine that a device names, if any: gpu-2 in gpu-2:[0,1]. */
function machineOf(device: Value | undefined): string {
  const name = typeof device === "string" ? device.split(":")[0]! : "";
  return devices.value?.some((d) => d.name === name) ? name : "";
}

/** The number of GPUs. pinned is the device that the user has chosen for this submission only. */
function GPUs({ options, pinned, implied }: { options: Options; pinned: string; implied: string }): JSX.Element {
  const [picking, pick] = useState(false);
  const { gpus, device } = options.values;
  const machine = machineOf(device);
  const configured = [machine, "any", "auto"].includes(textOf(device)) ? "" : textOf(device);
  const value = pinned || textOf(gpus) || implied || (configured === "cpu" ? "0" : configured && `device: ${configured}`);
  const most = Math.max(1, ...(devices.value ?? []).map((d) => (d.no_exec ? 0 : d.gpus?.length ?? 0)));
  const counts = Array.from({ length: most + 1 }, (_, n) => n);
  const choose = (count: string): void => {
    setQuery({ device: null });
    const isDefault = Number(count) === defaultGPUs() && !isScript(draft.value.config);
    // A device that lists GPUs would contradict the count, so only its machine stays.
    options.set({ gpus: isDefault ? "" : count, ...(configured && { device: machine }) });
  };
  const picker = (
    <>
      <button type="button" id="execute-pick" title={et("device.title")} onClick={() => pick(true)}>{et("device.pick")}</button>
      {picking && <DevicePicker device={pinned} take={(next) => setQuery({ device: next === "any" ? null : next })} close={() => pick(false)} />}
    </>
  );
  return (
    <Field label={et("device")} extra={picker}>
      <Select name="gpus" value={value || `${defaultGPUs()}`} onChange={choose} options={counts.map((n) => [`${n}`, gpuCount(n)])} />
    </Field>
  );
}

/** The dataset that an entry of the datasets option selects: [OWNER/]NAME[@VERSION][:SUBDIR][=PATH]. */
function datasetOf(entry: string, all: readonly Dataset[]): Dataset | undefined {
  const name = entry.split(/[@:=]/)[0];
  return all.find((d) => name === d.ref || name === `${d.owner}/${d.name}`) ?? all.find((d) => name === d.name);
}

function Datasets({ options, available, loading }: { options: Options; available: DatasetsAnswer | null; loading: boolean }): JSX.Element {
  const all = available?.datasets ?? [];
  const chosen = listOf(options.values.datasets);
  const toggle = (entry: string): void => options.set({ datasets: chosen.includes(entry) ? chosen.filter((x) => x !== entry) : [...chosen, entry] });
  const summary = <span class="clip">{chosen.join(", ") || et("none")}</span>;
  const others = all.filter((d) => !chosen.some((entry) => datasetOf(entry, all) === d)).map((d) => d.ref);
  return (
    <div class="option" id="execute-datasets">
      <label><span>{t("nav.datasets")}</span>
        {loading ? <button type="button" disabled>{summary}</button> : <MenuButton label={t("nav.datasets")} items={() => [
          ...[...chosen, ...others].map((entry) => ({ text: entry, on: chosen.includes(entry), run: () => toggle(entry) })),
          "-", { text: dt("pick.manage"), run: () => go("/datasets") },
        ]}>{summary}</MenuButton>}
      </label>
    </div>
  );
}

/** A Python environment: one machine's, one that all machines have, or one of the user's snapshots. */
function Environment({ options, available, project }: { options: Options; available: DatasetsAnswer | null; project: string }): JSX.Element {
  const path = `/api/projects/${encodeURIComponent(project || "default")}`;
  const { answer: defaults, again } = useRead<Project>(`${path}?brief=1`, 0);
  const value = textOf(options.values.environment);
  const own = (available?.environments ?? []).filter((x) => x.owner === me.value?.user).toSorted((a, b) => Date.parse(b.created_at) - Date.parse(a.created_at));
  const sources = [...new Set(own.flatMap((x) => x.source ?? []))];
  const keep = async (): Promise<void> => {
    if (!(await change("PATCH", path, { environment: value }))) return;
    toast(st("environment.saved"));
    again();
  };
  const items = [
    ...sources.slice(0, 8).map((source) => ({ text: et("environment.current", { source }), on: value === source, run: () => options.set({ environment: source }) })),
    ...own.slice(0, 12).map((x) => ({
      text: `${x.path} · ${when(x.created_at)} · ${bytes(x.bytes)}`, on: draft.value.snapshot?.tree === x.tree,
      run: () => {
        options.set({ environment: x.path });
        revise({ snapshot: { path: x.path, tree: x.tree } });
      },
    })),
    ...(project && value.includes(":") && value !== defaults?.environment ? [{ text: et("environment.keep", { project }), run: keep }] : []),
  ];
  const usual = defaults?.environment ? et("environment.own", { source: defaults.environment }) : et("environment.default");
  return (
    <Field label={et("environment")} hint={et("environment.what")} extra={items.length > 0 && <MenuButton label={et("snapshots")} items={() => items}>{et("snapshots")}</MenuButton>}>
      <Text name="environment" options={options} placeholder={usual} suggestions={[...sources, ...(devices.value ?? []).map((d) => `${d.name}:~/`), "none"]} />
    </Field>
  );
}

/**
 * The form beside the editor. options is null while the config cannot be edited. The plan's spec
 * supplies the values that the text only implies, such as those of #SBATCH lines.
 */
export function Form({ options: editable, blocked, pinned, spec, project, submit }: { options: Options | null; blocked: boolean; pinned: string; spec: Spec | undefined; project: string; submit: () => void }): JSX.Element {
  const { answer: available, error } = useRead<DatasetsAnswer>("/api/datasets", 0);
  const options = editable ?? { values: {}, set: () => {} };
  const d = draft.value;
  const planned = spec?.options ?? {};
  // A config's plan lags behind its text, so it would show an option that was just removed.
  const implied = (name: string): string => (isScript(d.config) ? `${planned[name] ?? ""}` : "");
  const value = (name: string): string => textOf(options.values[name]) || implied(name);
  const isTrue = (name: string): boolean => /^(true|yes|on)$/i.test(value(name));
  const text = (name: string, usual: string, suggestions?: string[]): JSX.Element => <Text name={name} options={options} placeholder={implied(name) || usual} {...(suggestions && { suggestions })} />;
  const check = (name: string, label: string, hint: string, checked: boolean, on: string, off: string): JSX.Element => (
    <label class="switch" title={hint}>
      <input type="checkbox" name={name} checked={checked} onChange={(e) => options.set({ [name]: e.currentTarget.checked ? on : isScript(d.config) ? off : "" })} />{label}
    </label>
  );
  return (
    <form class="options" aria-label={et("form")} onSubmit={(e) => (e.preventDefault(), submit())}>
      <fieldset disabled={!editable}>
        <GPUs options={options} pinned={pinned} implied={implied("gpus")} />
        <Field half label={et("time")} hint={et("time.what")}>{text("time_limit", et("time.none"), ["30m", "2h", "12h", "1d", "3d"])}</Field>
        <Field half label={t("queue.priority")}>
          <select name="priority" value={priorities.find((p) => p === value("priority")) ?? "normal"} onChange={({ currentTarget: { value } }) => options.set({ priority: value === "normal" && !isScript(d.config) ? "" : value })}>
            {priorities.map((p) => <option key={p} value={p} disabled={!!reserved(p)}>{t(`queue.priority.${p}`)}</option>)}
          </select>
        </Field>
        <Datasets options={options} available={available} loading={!available && !error} />
        <Environment options={options} available={available} project={project} />
        {isScript(d.config) && (
          <label class="switch" title={et("sbatch.what")}>
            <input type="checkbox" name="sbatch" checked={isSlurmJob(d)} onChange={(e) => revise({ sbatch: e.currentTarget.checked })} />{et("sbatch")}
          </label>
        )}
        <details open={expanded.value} onToggle={(e) => (expanded.value = e.currentTarget.open)}>
          <summary>{et("form.more")}</summary>
          <div>
            <Field half label={it("cpus")} hint={it("cpus.what")}>{text("cpus", it("auto"))}</Field>
            <Field half label={t("memory")} hint={it("memory.what")}>{text("memory", it("auto"))}</Field>
            <Field half label={et("retries")}>{text("retries", "0")}</Field>
            <Field half label={st("resumable")} hint={st("resumable.what")}>
              <Select name="resumable" value={isTrue("resumable") ? "yes" : value("resumable") ? "no" : "auto"} options={choices.map((c) => [c, st(`resumable.${c}`)])}
                onChange={(c) => options.set({ resumable: c === "auto" ? "" : `${c === "yes"}` })} />
            </Field>
            <Field label={st("onresume")} hint={st("onresume.what")}>{text("on_resume", "--resume {checkpoint}")}</Field>
            <Field label={st("copywithin")} hint={st("copywithin.what")}>{text("copy_within", "10m", ["0", "2m", "30m", "2h"])}</Field>
            {check("tty", st("tty"), st("tty.what"), isTrue("tty"), "true", "false")}
            {check("preemptible", t("preemptible"), t("preemptible.what"), isTrue("preemptible"), "true", "false")}
            {check("resume", t("resume.clean"), t("resume.clean.what"), value("resume") === "clean", "clean", "in-place")}
            {check("on_stall", it("restart"), it("restart.what"), value("on_stall") === "restart", "restart", "report")}
            <Field label={et("name")}><input type="text" name="name" maxLength={200} value={d.name ?? ""} placeholder={et("name.hint")} onInput={(e) => revise({ name: e.currentTarget.value })} /></Field>
          </div>
        </details>
      </fieldset>
      {blocked && <p class="muted small">{et("form.blocked")}</p>}
    </form>
  );
}
