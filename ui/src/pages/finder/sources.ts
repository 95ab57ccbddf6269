import { useEffect, useState } from "preact/hooks";
import type { Experiment, ProjectsAnswer, Queue, ReportsAnswer, SweepsAnswer } from "../../api.gen";
import { actions } from "../../actions/experiments";
import { toggleTelling } from "../../actions/telling";
import { showingKeys, type Page } from "../../app/frame";
import { theme } from "../../app/look";
import { language, setLanguage, t, type Text } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { get } from "../../lib/http";
import { go, place } from "../../lib/router";
import { zone } from "../../lib/search";
import { shownName } from "../../lib/label";
import { devices, experiments, me } from "../../live/live";
import { useRead } from "../../live/read";
import { sweepPage } from "../../live/sweeps";
import { telling } from "../../live/tell";
import { shownStatus, type Shown } from "../../parts/badge";
import { free, model } from "../../parts/gpus";
import { countsText } from "../../parts/sweep";
import { toast } from "../../parts/toast";

/** A search result. Typed words are matched against `name` and `also`. */
export interface Found { kind: Kind; key: string; name: string; detail?: string; also?: string; status?: Shown; keys?: string; run: () => unknown }

type Kind = "experiment" | "action" | "page" | "machine" | "project" | "sweep" | "report" | "more";

const link = (kind: Kind, href: string, name: string, more: Partial<Found> = {}): Found => ({ kind, key: kind + href, name, run: () => go(href), ...more });

const sections: Record<string, Text> = {
  secrets: "secrets", notifications: "notify", users: "people", scheduling: "scheduling", tokens: "settings.tokens",
  signin: "settings.signin", audit: "settings.audit", about: "settings.about",
};

/** Pages also match by URL, so their English names work in the Korean UI too. */
function pagesOf(pages: readonly Page[]): Found[] {
  const page = (href: string, name: string, more: Partial<Found> = {}) => link("page", href, name, { also: href === "/" ? "cluster gpus" : href, ...more });
  return [
    ...pages.flatMap((p) => (p.nav ? page(p.nav.href, t(p.nav.text), { keys: `g ${p.nav.key}` }) : [])),
    page("/queue?mine=1", t("find.mine")), page("/queue?state=failed", t("find.failed")), page("/timeline", t("timeline")), page("/storage", t("storage")),
    page("/?details=1", `${t("nav.cluster")}: ${t("cluster.more")}`, { also: "machines" }),
    ...Object.entries(sections).filter(([id]) => (id !== "tokens" && id !== "signin") || me.value?.role === "admin").map(([id, text]) => page(`/settings/${id}`, `${t("nav.settings")}: ${t(text)}`)),
  ];
}

function general(): Found[] {
  const action = (key: string, name: string, run: () => unknown): Found => ({ kind: "action", key, name, also: key, run });
  const other = language.value === "ko" ? "en" : "ko";
  return [
    action("new experiment submit", t("queue.empty.go"), () => go("/execute")),
    action("new report", t("reports.new"), () => go("/reports/new")),
    action("add machine", t("add"), () => go("/add-machine")),
    action("notifications", t(telling.value ? "find.tell.off" : "find.tell.on"), toggleTelling),
    ...(["dark", "light", "system"] as const).filter((x) => x !== theme.value).map((x) => action(`theme colors ${x}`, `${t("look.theme")}: ${t(`look.${x}`)}`, () => (theme.value = x))),
    action("language korean english 언어", other === "ko" ? "한국어" : "English", () => setLanguage(other)),
    action("keyboard shortcuts", t("keys"), () => (showingKeys.value = true)),
  ];
}

const experiment = (e: Experiment): Found => link("experiment", `/runs/${e.id}`, `#${e.id} ${shownName(e)}`, { detail: `${e.user} · ${e.project}`, status: shownStatus(e) });

/** The actions for one experiment: the tabs of its page, and its menu items. */
function actionsOn(e: Experiment): Found[] {
  const tabs = e.hidden ? [] : (["log", "files"] as const).map((tab) => link("action", `/runs/${e.id}?tab=${tab}`, `#${e.id} ${t(`find.tab.${tab}`)}`, { also: tab }));
  const may = me.value?.role === "admin" || me.value?.user === e.user;
  return [...tabs, ...(may ? actions([e]) : []).flatMap((item): Found[] => (!item || item === "-" || item.on ? []
    : [{ kind: "action", key: `${e.id} ${item.text}`, name: `#${e.id} ${item.text}`, run: () => (item.off ? toast(item.off) : item.run()) }]))];
}

const normal = (text: string) => text.normalize("NFC").toLowerCase();

/**
 * Scores a match, where lower is better: the full name, a prefix of the name, a prefix of a word,
 * or any substring.
 */
function distance(x: Found, words: readonly string[]): number {
  const name = normal(x.name);
  const text = `${name} ${normal(x.also ?? "")}`;
  if (!words.every((w) => text.includes(w))) return Infinity;
  const whole = words.join(" ");
  return name === whole ? 0 : name.startsWith(whole) ? 1 : words.every((w) => text.split(/[\s/_.:#-]+/).some((part) => part.startsWith(w))) ? 2 : 3;
}

/**
 * The number of results shown per kind, and the debounce delay before querying the node, in
 * milliseconds.
 */
const most = 5;
const pause = 120;

/**
 * Queries the node, so that old experiments are found too: the one with the given ID, and those
 * that match the words.
 */
function useExperiments(text: string, id: number): { exact: Experiment | undefined; list: readonly Experiment[]; settled: boolean } {
  const [got, set] = useState<{ text: string; exact?: Experiment | undefined; list: readonly Experiment[] }>({ text: "", list: [] });
  useEffect(() => {
    const stop = new AbortController();
    const list = (query: string) => get<Queue>(`/api/queue?${query}`, stop.signal).then((q) => q.experiments ?? [], () => []);
    const byNumber = async () => experiments.value.get(id)
      ?? (id > 0 && id <= ((await list("limit=1"))[0]?.id ?? 0) ? get<Experiment>(`/api/queue/${id}`, stop.signal).catch(() => undefined) : undefined);
    const timer = setTimeout(async () => {
      const [exact, found] = await Promise.all([byNumber(), text && !text.includes("#") ? list(`limit=${most + 1}&text=${encodeURIComponent(text)}${zone}`) : []]);
      if (!stop.signal.aborted) set({ text, exact, list: found });
    }, pause);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [text, id]);
  const settled = got.text === text;
  return { exact: experiments.value.get(id) ?? (got.exact?.id === id ? got.exact : undefined), list: settled ? got.list : [], settled };
}

/** All matches for a text, best first. settled is true once no response is outstanding. */
export function useFound(typed: string, pages: readonly Page[]): { found: Found[]; settled: boolean } {
  const text = typed.normalize("NFC").trim();
  const words = normal(text).split(/\s+/).filter(Boolean);
  const numbered = words.find((w) => /^#\d{1,15}$/.test(w)) ?? (/^\d{1,15}$/.test(text) ? text : undefined);
  const here = /^\/runs\/(\d+)$/.exec(place.value.pathname)?.[1];
  const runs = useExperiments(text, Number((numbered ?? here ?? "0").replace("#", "")));
  const projects = useRead<ProjectsAnswer>("/api/projects", 0);
  const sweeps = useRead<SweepsAnswer>("/api/sweeps", 0);
  const reports = useRead<ReportsAnswer>("/api/reports", 0);
  const settled = runs.settled && [projects, sweeps, reports].every((r) => r.answer || r.error);
  const own = runs.exact ? actionsOn(runs.exact) : [];
  if (!text) return { found: [...pagesOf(pages).filter((x) => x.keys), ...own, ...general()], settled: true };

  const best = (list: readonly Found[], by = words, limit = most) => list.map((x) => [distance(x, by), x] as const).filter(([d]) => d < Infinity).sort((a, b) => a[0] - b[0]).slice(0, limit);
  const rest = words.filter((w) => w !== numbered);
  const kinds = [
    best(pagesOf(pages)),
    best((devices.value ?? []).map((d) => {
      const gpus = d.gpus ?? [];
      const models = [...new Set(gpus.map((g) => model(g.name)))].join(", ");
      return link("machine", `/?machine=${encodeURIComponent(d.name)}`, d.name, { also: models, detail: gpus.length ? `${models} · ${t("home.free.of", { free: gpus.filter((g) => free(d, g)).length, all: gpus.length })}` : "" });
    })),
    best((projects.answer?.projects ?? []).map((p) => link("project", `/projects/${encodeURIComponent(p.name)}`, p.name, { also: p.tags?.join(" ") ?? "", detail: t("find.count", { n: number(p.experiments) }) }))),
    best((sweeps.answer?.sweeps ?? []).map((s) => link("sweep", sweepPage(s.project, s.id), `${t("queue.sweep", { id: s.id })} ${shownName(s)}`, { also: `sweep ${s.project} ${s.user}`, detail: `${s.user} · ${countsText(s.counts)}` }))),
    best((reports.answer?.reports ?? []).map((r) => link("report", `/reports/${r.id}`, r.title, { also: `${r.author} ${r.project}`, detail: r.author }))),
    best([...(numbered ? [] : own), ...general()]),
  ].filter((list) => list.length).sort((a, b) => a[0]![0] - b[0]![0]).flat().map(([, x]) => x);
  const exact = numbered && runs.exact ? [...(rest.length ? [] : [experiment(runs.exact)]), ...best(own, rest, text.includes("#") ? 20 : 0).map(([, x]) => x)] : [];
  const more = [
    link("more", `/queue?state=all&find=${encodeURIComponent(text.replace(/^#/, ""))}`, t("find.more.queue", { text })),
    link("more", `/help?find=${encodeURIComponent(text)}`, t("find.more.help", { text })),
  ];
  return { found: [...exact, ...kinds, ...runs.list.filter((e) => !numbered || e.id !== runs.exact?.id).map(experiment), ...(settled ? more : [])], settled };
}
