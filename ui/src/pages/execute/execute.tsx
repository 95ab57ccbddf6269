import "../../base";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Added, Checked, ConfigKeys, Error as Wrong, Experiment, Preview, Problem } from "../../api.gen";
import { begin, Head } from "../../app/frame";
import { typing, useKeys } from "../../lib/keys";
import { et } from "../../i18n/execute";
import { said, t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { Refused } from "../../lib/http";
import { track } from "../../pending";
import { place, setQuery } from "../../lib/router";
import { textOf } from "./file-text";
import { bulk, change } from "../../actions/change";
import { priorities } from "../../actions/experiments";
import { health } from "../../live/health";
import { useList } from "../../live/lists";
import { me, take } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { ask } from "../../parts/dialog";
import { MenuButton } from "../../parts/menu";
import { Skeleton } from "../../parts/skeleton";
import { toast } from "../../parts/toast";
import { configOf } from "./command-line";
import { cloneOf, closeOrigin, commandOf, draft, isConfig, originTitle, replace, request, revise, shelved, submission, submitted, summary } from "./draft";
import { Form, type Options } from "./form";
import { Kept } from "./origin";
import { Plan, refusals, Start } from "./plan";
import { Recent } from "./recent";
import { starter, templates } from "./templates";
import type { Words } from "./complete";
import type { Editor } from "./editor";

/** How often an unchanged request is checked again for its expected start, in milliseconds. */
const recheckAfter = 30_000;

/**
 * The plan of a request, fetched 200 ms after the last change. Superseded responses are dropped. An
 * empty text has no plan.
 */
function usePlan(text: string): { plan: Preview | null; wrong: Wrong | null; checked: boolean } {
  const [got, set] = useState<{ plan: Preview | null; wrong: Wrong | null; of: string }>({ plan: null, wrong: null, of: "" });
  useEffect(() => {
    if (!text) return set({ plan: null, wrong: null, of: text });
    const stop = new AbortController();
    const check = async (): Promise<void> => {
      try {
        const answer = await track("check", fetch("/api/queue/check", { method: "POST", headers: { "Content-Type": "application/json" }, body: text, signal: stop.signal }));
        const body: unknown = await track("check", answer.json());
        const wrong = answer.ok ? (body as Checked).problem ?? null : (body as Wrong);
        set({ plan: wrong ? null : (body as Preview), wrong, of: text });
        if (answer.status < 500) return wrong ? undefined : later();
      } catch { /* superseded, or the node is unreachable, which the header shows */ }
      if (!stop.signal.aborted) timer = setTimeout(check, 2000);
    };
    const later = (): void => {
      if (!stop.signal.aborted) timer = setTimeout(() => (document.hidden ? later() : void check()), recheckAfter);
    };
    let timer = setTimeout(check, 200);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [text]);
  return { ...got, checked: got.of === text };
}

/** The editor does no translation, so translate the problems for it. */
const translated = (list: readonly Problem[] | null | undefined) => (list ?? []).map((p) => ({ ...p, message: said(p, "message"), hint: said(p, "hint") }));

function wordsOf(known: ConfigKeys | null): Words {
  const kit = Object.fromEntries(Object.entries(known?.kit ?? {}).map(([key, names]) => [key, names ?? []]));
  return {
    keys: [
      { key: "cvlab", info: et("complete.block") },
      ...(known?.options ?? []).map((o) => ({ key: o.key, info: [said(o, "meaning"), said(o, "values")].filter(Boolean).join(" · ") })),
      ...Object.keys(kit).map((key) => ({ key, info: "" })),
    ],
    values: { ...kit, "cvlab.priority": priorities, "cvlab.on_stall": ["report", "restart"] },
  };
}

async function clone(id: number, sets: string[], whole: boolean, continues: boolean): Promise<void> {
  try {
    replace(await cloneOf(id, sets, whole, continues));
  } catch (e) {
    const why = e instanceof Refused ? [said(e.problem, "detail"), said(e.problem, "hint")].filter(Boolean).join(" · ") : t("act.silent");
    toast(et("clone.failed", { id, why }), { wrong: true });
  }
}

async function load(file?: File): Promise<void> {
  if (!file) return;
  const { text, invalidLine } = await textOf(file);
  if (invalidLine) toast(et("not.utf8", { file: file.name, line: invalidLine }), { wrong: true });
  else replace({ config: text, edited: false });
}

/** Shows a toast for the queued experiments, with a link to them and an undo action. */
function announce(made: readonly Experiment[]): void {
  const first = made[0]!;
  toast(made.length > 1 ? et("added", { n: number(made.length) }) : et("added.one", { id: first.id }), {
    link: { text: et("view"), href: made.length > 1 ? `/projects/${encodeURIComponent(first.project)}?sweep=${first.sweep ?? first.id}` : `/runs/${first.id}` },
    undo: async () => {
      const gone = await bulk("cancel", made.map((e) => e.id));
      if (gone) toast(t("queue.cancelled", { n: gone.length }));
    },
  });
}

type Editing = typeof import("./editor");

/** The options of the current draft, or null if they cannot be edited now. */
function useOptions(editing: Editing | null): Options | null {
  const { config, options, snapshot } = draft.value;
  const values = useMemo(() => (isConfig(config) ? editing?.readOptions(config) : options ?? {}), [config, options, editing]);
  useEffect(() => {
    if (values && snapshot && values.environment !== snapshot.path) revise({ snapshot: undefined });
  }, [values, snapshot]);
  if (!values) return null;
  return {
    values,
    set: (changes) => {
      const d = draft.value;
      if (!isConfig(d.config)) revise({ options: { ...d.options, ...changes }, edited: true });
      else revise({ config: Object.entries(changes).reduce((text, [key, value]) => editing!.writeOption(text, key, value), d.config), edited: !d.starter });
    },
  };
}

/** Whether pasted text is a whole config, script or command line, rather than an addition to the current one. */
function isWhole(text: string, { topKeys }: Editing): boolean {
  if (!isConfig(text)) return true;
  const keys = topKeys(text);
  if (!keys.length) return /^[\w.-]+:.*\n[^]*^[\w.-]+:/m.test(text);
  return keys.length > 1 || ["cvlab", "project", "command"].includes(keys[0]!);
}

export default function Execute() {
  return me.value ? <DraftEditor /> : <Skeleton rows={6} />; // drafts are per user
}

function DraftEditor() {
  const editorBox = useRef<HTMLDivElement>(null);
  const editor = useRef<Editor | null>(null);
  const [editing, setEditing] = useState<Editing | null>(null);
  useState(() => draft.peek().config.trim() || (draft.value = { config: starter(), edited: false, starter: true }));
  const [last, setLast] = useState<Experiment | null>(null);
  const d = draft.value;
  const query = place.value.searchParams;
  const device = query.get("device") ?? "";
  const cloning = query.has("from");
  const empty = !d.config.trim();
  const line = commandOf(d.config);
  const body = empty || cloning || line?.mistake ? "" : JSON.stringify(request(d, device));
  const { plan, wrong, checked } = usePlan(body);
  /** The request that the user submitted while it was being validated. */
  const submittedEarly = useRef("");
  /** The run that a link has loaded during this visit of the page. */
  const opened = useRef(0);
  const options = useOptions(editing);
  const known = useRef<ConfigKeys | null>(null);
  known.current = useRead<ConfigKeys>("/api/queue/keys", 0).answer;
  useList("status=running"); // shows who uses which GPU in the picker
  const submit = () => document.querySelector<HTMLButtonElement>(".submit .main")?.click();
  const write = (config: string, replaced = false): void => {
    if (config === draft.value.config.replace(/\r\n?/g, "\n")) return;
    // A whole new text may have nothing to do with that run. But a user who has just opened a rerun
    // wants its code, which a browser cannot ship otherwise.
    const { from } = draft.value;
    const wantsCode = from?.id === opened.current && !from.continues;
    if (replaced && !wantsCode) closeOrigin();
    revise({ config, edited: true, starter: false });
  };
  const toConfig = (): void => {
    revise({ config: configOf(line!), options: {}, edited: true });
    options?.set(d.options ?? {});
  };

  useEffect(() => {
    let mounted = true;
    void track("editor", import("./editor")).then((m) => {
      if (!mounted) return;
      const writing = editorBox.current!.contains(document.activeElement);
      editor.current = m.edit(editorBox.current!, draft.value.config, et("config"), write, submit, () => wordsOf(known.current));
      if (writing) editor.current.go(Infinity, Infinity);
      setEditing(m);
    }, () => {}); // fall back to the plain field below
    return () => {
      mounted = false;
      editor.current?.close();
      editor.current = null;
    };
  }, []);
  useLayoutEffect(() => editor.current?.set(draft.value.config), [d.config]);
  useLayoutEffect(() => {
    // Pasting outside an input field inserts the text into the editor, so the user need not focus
    // it first. A whole config replaces the example.
    const paste = (e: ClipboardEvent) => {
      const text = e.clipboardData?.getData("text/plain");
      if (!text || !editor.current || !editing) return;
      const inEditor = editorBox.current!.contains(e.target as Node);
      const replaces = draft.value.starter && (inEditor || !typing(e)) && isWhole(text, editing);
      if (!replaces && typing(e)) return;
      e.preventDefault();
      if (replaces) editor.current.set("");
      editor.current.insert(text);
    };
    document.addEventListener("paste", paste, true);
    return () => document.removeEventListener("paste", paste, true);
  }, [editing]);
  const refused = refusals(plan);
  const marks = [translated(wrong?.errors ?? refused), translated(plan?.warnings?.filter((w) => !refused.includes(w)))] as const;
  useEffect(() => editor.current?.mark(...marks), [wrong, plan, editing, marks[0][0]?.message, marks[1][0]?.message]);

  useEffect(() => {
    const template = templates.find((x) => x.id === query.get("template"));
    const here = place.value;
    // So that a reload preserves the edits.
    const done = () => place.value === here && setQuery({ template: null, from: null, set: null, whole: null, continue: null });
    if (template) replace({ config: template.config, edited: false });
    if (cloning) opened.current = Number(query.get("from"));
    if (cloning) void clone(opened.current, query.getAll("set"), query.has("whole"), query.has("continue")).then(done);
    else if (template) done();
  }, [place.value.search]);

  const count = checked && plan ? plan.count : 0;
  const off = cloning || !checked ? et("checking") : empty ? et("empty") : line?.mistake ? et(line.mistake) : wrong ? [et("wrong"), wrong.errors?.[0] ? said(wrong.errors[0], "message") : said(wrong, "detail")].join(": ") : "";
  const add = async () => {
    const mistake = plan?.mistake ?? plan?.doubts?.[0];
    const text = mistake ? [said(mistake, "message"), said(mistake, "hint")].join("; ") : et("sure.text");
    const yes = count > 1 ? et("add.n", { n: number(count) }) : t("execute.add");
    if ((mistake || count > 50) && !(await ask({ title: count > 1 ? et("sure", { n: number(count) }) : et("sure.one"), text, yes, bad: !!mistake }))) return;
    const sent = draft.value;
    const made = (await change<Added>("POST", ...submission(sent, device)))?.experiments ?? [];
    if (!made.length) return;
    take(made);
    submitted(sent);
    if (place.value.pathname === "/execute") setQuery({ device: null });
    setLast(made[0]!);
    announce(made);
  };
  const submitLater = (e: MouseEvent): void => {
    if (checked || !body || health.value.closed || !(e.target as Element).closest(".main")) return;
    e.stopPropagation();
    submittedEarly.current = body;
  };
  useLayoutEffect(() => {
    if (submittedEarly.current !== body) submittedEarly.current = ""; // a later edit withdraws it
    if (!submittedEarly.current || !checked) return;
    submittedEarly.current = "";
    submit();
  }, [body, checked]);
  useKeys([
    { keys: "/", text: "execute.keys.write", run: begin },
    { keys: "Ctrl+Enter", text: "execute.add", run: submit },
  ]);

  return (
    <>
      <Head title={t("nav.execute")} help="runs#configs" />
      <div class="body whole">
        <div class="desk">
          <div class="setup">
            <Form project={plan?.project ?? ""} options={options} blocked={!!editing && !options} pinned={device} spec={plan?.spec} submit={submit} />
            {me.value && <Recent user={me.value.user} queued={last?.id} />}
          </div>
          <div class="write">
            <div class="bar-top">
              <MenuButton label={et("templates")} items={() => [
                ...templates.map((x) => ({ text: et(x.text), run: () => replace({ config: x.config, edited: false }) })),
                "-", { text: et("template.blank"), run: () => replace({ config: "" }) },
              ]}>{et("templates")}</MenuButton>
              <label class="button">{et("file")}<input class="unseen" type="file" accept=".yaml,.yml,.json,.sh,.sbatch,.slurm,text/plain" onChange={(e) => {
                void load(e.currentTarget.files?.[0]);
                e.currentTarget.value = ""; // allows reopening the same file after a change
              }} /></label>
              {shelved.value.length > 0 && <MenuButton label={et("drafts")} items={() => shelved.value.map((x) => ({ text: summary(x), run: () => replace(x) }))}>{et("drafts")}</MenuButton>}
              <span class="space" />
              {last && <a href={last.sweep ? `/queue?sweep=${last.sweep}` : `/runs/${last.id}`}>{et(last.sweep ? "last.sweep" : "last", { id: last.sweep ?? last.id })}</a>}
            </div>
            <div class="text" ref={editorBox}>
              {!editing && <textarea data-begin aria-label={et("config")} spellcheck={false} value={d.config} onInput={(e) => write(e.currentTarget.value, !e.currentTarget.value.trim())} />}
            </div>
          </div>
          <div class="plan" role="region" aria-label={et("plan")} aria-live="polite" tabIndex={0}>
            {d.from && !cloning && <Kept from={d.from} name={d.name} />}
            <Plan plan={plan} wrong={wrong} draft={d} line={line} loading={cloning} go={(...at) => editor.current?.go(...at)} write={write} toConfig={toConfig} />
          </div>
        </div>
        <div class="submit foot" onClickCapture={submitLater}>
          <Start plan={cloning ? null : plan} />
          {d.from && !cloning && <span class="tag">{originTitle(d.from)}</span>}
          <Act class="main" off={off} run={add}>{count > 1 ? et("add.n", { n: number(count) }) : t("execute.add")} <kbd>Ctrl ↵</kbd></Act>
        </div>
      </div>
    </>
  );
}
