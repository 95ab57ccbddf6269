import { useEffect, useRef, useState } from "preact/hooks";
import { change } from "../actions/change";
import type { Project, RulesPreview } from "../api.gen";
import { t } from "../i18n/i18n";
import { rt } from "../i18n/results";
import { number } from "../lib/format";
import { send } from "../lib/http";
import { useRead } from "../live/read";
import { Act } from "../parts/act";
import { Dialog } from "../parts/dialog";
import { Refusal, Said } from "../parts/said";
import { Select } from "../parts/select";
import { toast } from "../parts/toast";
import { plain } from "./line";
import { numbersIn, propose, selectedNumber, type Printed } from "./propose";
import type { Source } from "./source";

/** A line from which to propose a rule, and the offset of the selected number, or -1. */
interface Example { experiment: number; line: string; at: number }

/** How many of the last lines are searched for a number if the user has chosen no line. */
const lastLines = 50;

/** The button that proposes a rule from the selected number, or else from the current line of a log. */
export function ReadNumber({ project, id, source, line }: { project: string; id: number; source: Source; line: number | null }) {
  const [selected, select] = useState(false);
  const [example, show] = useState<Example | null>(null);
  useEffect(() => {
    const update = () => select(!!selectedNumber());
    document.addEventListener("selectionchange", update);
    return () => document.removeEventListener("selectionchange", update);
  }, []);
  const open = async () => {
    const selection = selectedNumber();
    const last = Math.min(selection?.line ?? line ?? Infinity, source.blocks.lines - 1);
    let text = "";
    for (let n = last; n >= Math.max(0, last - lastLines) && numbersIn(text).length === 0; n--) text = plain(await source.line(n).catch(() => ""));
    show({ experiment: id, line: text, at: selection?.at ?? -1 });
  };
  return (
    <>
      <button type="button" class={selected ? "main" : "bare"} title={rt("rules.how")} onMouseDown={(e) => e.preventDefault()} onClick={() => void open()}>{rt("rules.read")}</button>
      {example && <Rules project={project} example={example} close={() => show(null)} />}
    </>
  );
}

/** The dialog that lists, adds and removes a project's reading rules. */
export function Rules({ project, example, done, close }: { project: string; example?: Example; done?: () => void; close: () => void }) {
  const path = `/api/projects/${encodeURIComponent(project)}`;
  const stored = useRead<Project>(`${path}?brief=1`, 0);
  const line = example?.line ?? "";
  const numbers = numbersIn(line);
  const [picked, pick] = useState(numbers.find((n) => n.at <= example!.at && example!.at < n.at + n.text.length) ?? numbers.at(-1));
  const [rule, setRule] = useState(picked ? propose(line, picked) : "");
  const [goal, setGoal] = useState("");
  const field = useRef<HTMLInputElement>(null);
  const { preview, error } = usePreview(project, rule.trim(), example?.experiment);
  const direction = goal || preview?.goal || "";
  const choose = (n: Printed) => {
    pick(n);
    setRule(propose(line, n));
    field.current!.focus();
  };
  const save = async (e: Event) => {
    e.preventDefault();
    if (!rule.trim() || !(await change("PATCH", path, { add_rules: [rule.trim()], ...(preview?.metric && goal && { goal }) }))) return;
    toast(rt("rules.added"));
    done?.();
    close();
  };
  const remove = async (text: string) => {
    if (!(await change("PATCH", path, { remove_rules: [text] }))) return;
    stored.again();
    done?.();
    field.current?.focus();
  };
  const end = (i: number) => (i < 0 ? 0 : numbers[i]!.at + numbers[i]!.text.length);
  return (
    <Dialog title={rt("rules.title")} kind="wide" close={close}>
      <form class="fields rules" onSubmit={save}>
        {numbers.length > 0 && (
          <p class="example" role="group" aria-label={rt("rules.pick")}>
            {numbers.map((n, i) => <>{line.slice(end(i - 1), n.at)}<button type="button" aria-pressed={n.at === picked?.at} onClick={() => choose(n)}>{n.text}</button></>)}
            {line.slice(end(numbers.length - 1))}
          </p>
        )}
        <label>{rt("rules.rule")}
          <input ref={field} name="rule" autofocus spellcheck={false} autocomplete="off" placeholder="mAP@all = {val/mAP}" value={rule} onInput={(e) => setRule(e.currentTarget.value)} />
        </label>
        <p class="muted small">{rt("rules.syntax", { name: "{val/mAP}", epoch: "{epoch}", step: "{step}" })} <a href="/help/results#reading-rules">{rt("rules.examples")}</a></p>
        {stored.answer?.personal && <p class="muted small">{rt("rules.personal")}</p>}
        <div role="status">{error ? <Refusal error={error} silent={t("act.silent")} /> : preview && <Matches preview={preview} />}</div>
        {preview?.metric && (
          <label>{rt("rules.goal", { metric: preview.metric })}
            <Select value={direction} onChange={setGoal} options={[...(direction ? [] : [["", rt("rules.direction")] as const]), ["max", rt("rules.max")], ["min", rt("rules.min")]]} />
          </label>
        )}
        <div class="ends"><button class="main" disabled={!!preview?.problem || (!!preview?.metric && !direction)}>{rt("rules.add")}</button></div>
        {stored.answer?.rules?.map((text) => <p key={text} class="stored"><code>{text}</code><Act class="bare" run={() => remove(text)}>{rt("rules.remove")}</Act></p>)}
      </form>
    </Dialog>
  );
}

function Matches({ preview }: { preview: RulesPreview }) {
  const found = preview.rules?.[0];
  return (
    <>
      {!!found?.matches && <p>{rt("rules.matches", { n: number(found.matches), runs: number(preview.runs) })}</p>}
      {found?.samples?.map((s) => <p key={`${s.experiment} ${s.line}`} class="sample"><b>{Object.entries(s.values ?? {}).map(([name, v]) => `${name}=${v ?? "NaN"}`).join(" ")}</b> {s.text}</p>)}
      {(preview.problem ? [preview.problem] : preview.warnings ?? []).map((w) => <p key={w.message} class="warn"><Said of={w} field="message" />{w.hint && <> · <Said of={w} field="hint" /></>}</p>)}
    </>
  );
}

/** Requests the preview of a rule once the user stops typing. */
function usePreview(project: string, rule: string, experiment?: number): { preview?: RulesPreview; error?: unknown } {
  const [result, set] = useState<{ preview?: RulesPreview; error?: unknown }>({});
  useEffect(() => {
    let current = true;
    const request = () => send<RulesPreview>("POST", "/api/rules/preview", { project, rules: [rule], experiment })
      .then((preview) => current && set({ preview }), (error: unknown) => current && set({ error }));
    const timer = rule ? setTimeout(request, 300) : undefined;
    return () => {
      current = false;
      clearTimeout(timer);
    };
  }, [project, rule, experiment]);
  return rule ? result : {};
}
