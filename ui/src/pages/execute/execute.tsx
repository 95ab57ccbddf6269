import "../../base";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Added, AddRequest, Detail, Error as Wrong, Experiment, Preview, Problem, Queue } from "../../api.gen";
import { begin, Head } from "../../app/frame";
import { typing, useKeys } from "../../lib/keys";
import { said, t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { get } from "../../lib/http";
import { kept } from "../../lib/keep";
import { place, setQuery } from "../../lib/router";
import { textOf } from "./file-text";
import { bulk, change } from "../../actions/change";
import { priorities, reserved } from "../../actions/experiments";
import { useList } from "../../live/lists";
import { me, take } from "../../live/live";
import { Act } from "../../parts/act";
import { ask } from "../../parts/dialog";
import { MenuButton } from "../../parts/menu";
import { toast } from "../../parts/toast";
import { DevicePicker, words } from "./device";
import { Plan } from "./plan";
import { templates } from "./templates";
import type { Editor } from "./editor";

interface Draft { config: string; priority: (typeof priorities)[number]; name: string; retries: string; device: string; preemptible?: boolean }

const blank: Draft = { config: "", priority: "normal", name: "", retries: "", device: "any" };
/** What was written and not yet queued; it survives a reload. */
const draft = kept<Draft>("draft", blank);

function request(d: Draft): AddRequest {
  return {
    config: d.config, priority: d.priority, device: d.device, ...(d.preemptible && { preemptible: true }),
    ...(d.name.trim() && { name: d.name.trim() }), ...(d.retries !== "" && { retries: Number(d.retries) }),
  };
}

/** The plan of a draft, 200 ms after the last change; an answer that was overtaken is dropped. */
function usePlan(d: Draft): { plan: Preview | null; wrong: Wrong | null; checked: boolean } {
  const text = JSON.stringify(request(d));
  const [got, set] = useState<{ plan: Preview | null; wrong: Wrong | null; of: string }>({ plan: null, wrong: null, of: "" });
  useEffect(() => {
    if (!d.config.trim()) return set({ plan: null, wrong: null, of: text });
    const stop = new AbortController();
    const timer = setTimeout(async () => {
      try {
        const answer = await fetch("/api/queue/preview", { method: "POST", headers: { "Content-Type": "application/json" }, body: text, signal: stop.signal });
        const body = await answer.json();
        set(answer.ok ? { plan: body as Preview, wrong: null, of: text } : { plan: null, wrong: body as Wrong, of: text });
      } catch { /* overtaken, or the node is gone: the head says so */ }
    }, 200);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [text]);
  return { ...got, checked: got.of === text };
}

/** The newest experiment of each submission of a person. */
function useRecent(): Experiment[] {
  const [list, set] = useState<Experiment[]>([]);
  const user = me.value?.user;
  useEffect(() => {
    if (!user) return;
    void get<Queue>(`/api/queue?limit=200&user=${encodeURIComponent(user)}`).then((q) => {
      const seen = new Set<number>();
      set((q.experiments ?? []).filter((e) => !seen.has(e.sweep ?? e.id) && seen.add(e.sweep ?? e.id)).slice(0, 12));
    }, () => {});
  }, [user]);
  return list;
}

/** The editor knows no language. */
const inWords = (list: readonly Problem[] | null | undefined) => (list ?? []).map((p) => ({ ...p, message: said(p, "message"), hint: said(p, "hint") }));

export default function Execute() {
  const at = useRef<HTMLDivElement>(null);
  const editor = useRef<Editor | null>(null);
  const submit = useRef(() => {});
  const [ready, loaded] = useState(false);
  const [picking, pick] = useState(false);
  const d = draft.value;
  const revise = (more: Partial<Draft>) => (draft.value = { ...draft.value, ...more });
  const write = (config: string) => {
    revise({ config });
    editor.current?.set(config);
  };
  const { plan, wrong, checked } = usePlan(d);
  const recent = useRecent();
  useList("status=running"); // whose cards are taken, for the choice of GPUs

  useEffect(() => {
    let here = true;
    void import("./editor").then((m) => {
      if (!here) return;
      editor.current = m.edit(at.current!, draft.value.config, t("execute.config"), (config) => config !== draft.value.config && revise({ config }), () => submit.current());
      loaded(true);
    }, () => {}); // the plain field below stays
    return () => {
      here = false;
      editor.current?.close();
      editor.current = null;
    };
  }, []);
  useEffect(() => {
    // Who comes with a config on the clipboard need not look for the place it belongs in.
    const paste = (e: ClipboardEvent) => {
      const text = e.clipboardData?.getData("text/plain");
      if (!text || !editor.current || typing(e)) return;
      e.preventDefault();
      editor.current.insert(text);
    };
    document.addEventListener("paste", paste);
    return () => document.removeEventListener("paste", paste);
  }, []);
  const marks = [inWords(wrong?.errors), inWords(plan?.warnings)] as const;
  useEffect(() => editor.current?.mark(...marks), [wrong, plan, ready, marks[0][0]?.message, marks[1][0]?.message]);

  const query = place.value.searchParams;
  useEffect(() => {
    const device = query.get("device");
    const template = templates.find((x) => x.id === query.get("template"));
    const from = query.get("from");
    if (device) revise({ device });
    if (template) write(template.config);
    if (from) void copy(Number(from));
    if (device || template || from) setQuery({ device: null, template: null, from: null });
  }, [place.value.search]);

  async function copy(id: number): Promise<void> {
    const e = await get<Detail>(`/api/queue/${id}`);
    const whole = await fetch(`/api/queue/${id}/config?copy=1`); // with the options that were given beside the config
    write(whole.ok ? await whole.text() : e.config);
    revise({ priority: (priorities.find((p) => p === e.priority) ?? "normal"), name: "" });
    toast(t("execute.copied", { id }));
  }

  async function load(file?: File): Promise<void> {
    if (!file) return;
    const { text, guess } = await textOf(file);
    write(text);
    if (guess) toast(t("execute.decoded", { encoding: guess }));
  }

  const count = checked && plan ? plan.count : 0;
  const off = !d.config.trim() ? t("execute.empty") : wrong ? [t("execute.wrong"), wrong.errors?.[0] ? said(wrong.errors[0], "message") : said(wrong, "detail")].join(": ") : checked ? "" : t("execute.checking");
  const add = async () => {
    const mistake = plan?.mistake;
    const text = mistake ? [said(mistake, "message"), said(mistake, "hint")].join("; ") : t("execute.sure.text");
    if ((mistake || count > 50) && !(await ask({ title: t("execute.sure", { n: number(count) }), text, yes: t("execute.add.n", { n: number(count) }), bad: !!mistake }))) return;
    const added = await change<Added>("POST", "/api/queue/add", request(draft.value));
    const made = added?.experiments ?? [];
    if (!made.length) return;
    take(made);
    toast(t("execute.added", { n: number(made.length) }), {
      link: { text: t("execute.view"), href: "/queue" },
      undo: async () => {
        const gone = await bulk("cancel", made.map((e) => e.id));
        if (gone) toast(t("queue.cancelled", { n: gone.length }));
      },
    });
  };
  submit.current = () => document.querySelector<HTMLButtonElement>(".submit .main")?.click();
  useKeys([
    { keys: "/", text: "execute.keys.write", run: begin },
    { keys: "Ctrl+Enter", text: "execute.add", run: () => submit.current() },
  ]);

  return (
    <>
      <Head title={t("nav.execute")} help="configs" />
      <div class="body whole">
        <div class="desk">
          <div class="write">
            <div class="bar-top">
              <MenuButton label={t("execute.templates")} items={() => templates.map((x) => ({ text: t(x.text), run: () => write(x.config) }))}>{t("execute.templates")}</MenuButton>
              <MenuButton label={t("execute.recent")} items={() => (recent.length ? recent.map((e) => ({ text: `#${e.sweep ?? e.id} ${e.project} · ${e.name}`, run: () => copy(e.id) })) : [{ text: t("execute.recent.none"), off: t("execute.recent.none"), run: () => {} }])}>{t("execute.recent")}</MenuButton>
              <label class="button">{t("execute.file")}<input class="unseen" type="file" accept=".yaml,.yml,.json,text/plain" onChange={(e) => void load(e.currentTarget.files?.[0])} /></label>
            </div>
            <div class="text" ref={at}>
              {!ready && <textarea data-begin aria-label={t("execute.config")} spellcheck={false} value={d.config} onInput={(e) => revise({ config: e.currentTarget.value })} />}
            </div>
          </div>
          <div class="plan" role="region" aria-label={t("execute.plan")} aria-live="polite" tabIndex={0}>
            <Plan plan={plan} wrong={wrong} empty={!d.config.trim()} go={(line, column) => editor.current?.go(line, column)} write={write} />
          </div>
        </div>
        <div class="submit foot">
          <label>{t("execute.device")}
            <MenuButton label={t("execute.device")} items={() => [
              { text: t("execute.device.any"), on: d.device === "any", run: () => revise({ device: "any" }) },
              { text: t("execute.device.cpu"), on: d.device === "cpu", run: () => revise({ device: "cpu" }) },
              { text: t("execute.device.pick"), run: () => pick(true) },
            ]}>{words(d.device)}</MenuButton>
          </label>
          <label>{t("queue.priority")}
            <select value={d.priority} onChange={(e) => revise({ priority: e.currentTarget.value as Draft["priority"] })}>
              {priorities.map((p) => <option key={p} value={p} disabled={!!reserved(p)}>{t(`queue.priority.${p}`)}</option>)}
            </select>
          </label>
          <label title={t("preemptible.what")}><input type="checkbox" name="preemptible" checked={!!d.preemptible} onChange={(e) => revise({ preemptible: e.currentTarget.checked })} />{t("preemptible")}</label>
          <label class="rare">{t("execute.retries")}<input type="number" min={0} value={d.retries} placeholder="–" onInput={(e) => revise({ retries: e.currentTarget.value })} /></label>
          <label class="rare">{t("execute.name")}<input type="text" maxLength={200} value={d.name} placeholder={t("execute.name.hint")} onInput={(e) => revise({ name: e.currentTarget.value })} /></label>
          <span class="space" />
          <Act class="main" off={off} run={add}>{count > 1 ? t("execute.add.n", { n: number(count) }) : t("execute.add")} <kbd>Ctrl ↵</kbd></Act>
        </div>
      </div>
      {picking && <DevicePicker device={d.device} take={(device) => revise({ device })} close={() => pick(false)} />}
    </>
  );
}
