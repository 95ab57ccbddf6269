import { signal } from "@preact/signals";
import type { ComponentChildren, ComponentType } from "preact";
import { useEffect, useErrorBoundary } from "preact/hooks";
import { language, said, setLanguage, t, type Text } from "../i18n/i18n";
import { now, when } from "../lib/format";
import { go, place } from "../lib/router";
import { health } from "../live/health";
import { cluster, link, me } from "../live/live";
import { missed } from "../live/tell";
import { OrganizeDialog } from "../actions/organize";
import { TimeLimitDialog } from "../actions/timelimit";
import { Dialog, Questions } from "../parts/dialog";
import { Icon, type IconName } from "../parts/icon";
import { Menus, MenuButton } from "../parts/menu";
import { HowTo, Said } from "../parts/said";
import { Toasts } from "../parts/toast";
import { shortcuts, useKeys } from "../lib/keys";
import { Finder, type FinderProps } from "./finder";
import { theme, type Theme } from "./look";

/** A page and its address. The table of all is in pages.ts. */
export interface Page {
  /** Matches the path; groups become the page's args. */
  path: RegExp;
  /** Loaded when it is first shown. Its file's name becomes the name of the built file. */
  load: () => Promise<{ default: ComponentType<{ args: string[] }> }>;
  /** Set for the pages of the first load, which do not need pages.css. */
  first?: boolean;
  /** Its place in the navigation, with the key that follows g; within says for which paths it is marked. */
  nav?: { href: string; within: RegExp; text: Text; icon: IconName; key: string };
}

/** Whether the list of shortcuts is open, and whether the search for everything is. */
export const showingKeys = signal(false);
export const finding = signal(false);

const control = /Mac|iPhone|iPad/.test(navigator.platform) ? "⌘" : "Ctrl+";
const arrows: Record<string, string> = { Down: "↓", Up: "↑", Left: "←", Right: "→" };

/** A key as keyboards label it. */
const keyName = (key: string) => key.replace(/Arrow(\w+)/, (_, way: string) => arrows[way]!).replace(/^Ctrl\+(.)/, (_, first: string) => control + first.toUpperCase());

/** The state of the cluster, in the head of every page. */
function Pill() {
  const h = health.value;
  const c = cluster.value;
  const look = h.state === "healthy" ? "good" : h.state === "unknown" ? "muted" : "warn";
  return (
    <a class="pill" href="/?details=1" data-health={h.state} title={[h.details, c && said(c, "note"), c && t("health.served", { node: c.answered.name })].filter(Boolean).join(" · ")}>
      <span class={look}><Icon name={h.state === "healthy" ? "completed" : h.state === "electing" || h.state === "lost" ? "pending" : h.state === "unknown" ? "more" : "warning"} size={13} /></span>
      <span role="status">{h.words}</span>
    </a>
  );
}

/** Names the machine that runs another version than the one that served the page; when there are several, only that it is so. */
function Versions() {
  const nodes = (cluster.value?.nodes ?? []).filter((n) => n.version);
  const mine = nodes.find((n) => n.id === cluster.value!.answered.id)?.version;
  const others = nodes.filter((n) => mine && n.version !== mine);
  if (!others.length) return null;
  return <a class="pill" href="/settings/about">{others.length > 1 ? t("health.mixed") : t("health.runs", { node: others[0]!.name, version: others[0]!.version })}</a>;
}

/** What a page must say when not all is well, with the same page on the other machines when this one is silent. */
function Banner() {
  const h = health.value;
  const c = cluster.value;
  if (h.state === "refused") return <div class="banner grave" role="alert">{t("health.refused")} <a href="/login" target="_self">{t("health.signin")}</a></div>;
  if (!h.sentence) return c?.no_room ? <div class="banner" role="alert"><Said of={c} field="no_room" how /></div> : null;
  const others = h.state !== "lost" && h.state !== "cut_off" ? [] : (c?.nodes ?? []).filter((n) => n.http && !n.no_ui && n.id !== c!.answered.id && (h.state === "cut_off" || n.state !== "dead")); // to a node that is cut off, all seem dead
  const here = place.value;
  return (
    <div class={`banner ${h.state === "lost" ? "" : "grave"}`} role="alert">
      <Icon name="warning" />
      <span>{h.sentence}{c && h.state !== "lost" && <HowTo of={c} field="trouble" />}</span>
      {c?.as_of && h.state !== "lost" && <span>{t("health.asof", { time: when(c.as_of), machines: said(c, "waits_for") })}</span>}
      {(h.state === "no_quorum" || h.state === "cut_off") && <span class="muted">{t("health.goeson")}</span>}
      {others.length > 0 && <span>{t("health.elsewhere")} {others.map((n, i) => <>{i > 0 && ", "}<a key={n.id} target="_self" href={`${here.protocol}//${n.http}${here.pathname}${here.search}`}>{n.name}</a></>)}</span>}
      {h.state === "lost" && link.value.heard > 0 && <span class="muted">{t("health.since", { time: when(link.value.heard) })}</span>}
    </div>
  );
}

/** The head of a page: its name, the place of the manual that explains it, a summary, and what can be done. Every page begins with it. */
export function Head({ title, help, sum, children }: { title: ComponentChildren; help?: string; sum?: ComponentChildren; children?: ComponentChildren }) {
  useEffect(() => {
    if (typeof title === "string") document.title = `${title} · cvlab`;
  }, [title]);
  return (
    <>
      <header class="top">
        <h1>{title}</h1>
        {help && <a class="explains" href={`/help/${help}`} title={t("help.page")} aria-label={t("help.page")}><Icon name="help" size={14} /></a>}
        {sum && <span class="sum clip">{sum}</span>}
        <span class="space" />
        {children}
        <Versions />
        <Pill />
      </header>
      <Banner />
    </>
  );
}

const themes: Theme[] = ["system", "light", "dark"];

/** The sign of cvlab, drawn here because a file would cost the first page a request. */
function Sign() {
  return <svg class="emblem" width="20" height="20" viewBox="0 0 32 32" aria-hidden="true"><rect width="32" height="32" rx="7" /><path d="M8 11h10M8 16h16M8 21h7" /></svg>;
}

function Rail({ pages }: { pages: readonly Page[] }) {
  const path = place.value.pathname;
  const user = me.value?.user;
  return (
    <nav class="rail" aria-label={t("nav")}>
      <div class="lab"><Sign /><span class="clip">{cluster.value?.name || "cvlab"}</span></div>
      <button type="button" class="find" title={t("find")} aria-label={t("find")} aria-keyshortcuts="Control+K Meta+K" onClick={() => (finding.value = true)}>
        <Icon name="search" /><span class="word">{t("find")}</span><span class="count" data-keys={keyName("Ctrl+k")} />
      </button>
      {pages.map((p) => p.nav && (
        <a key={p.nav.href} href={p.nav.href} aria-current={p.nav.within.test(path) ? "page" : undefined} title={t(p.nav.text)}>
          <Icon name={p.nav.icon} /><span class="word">{t(p.nav.text)}</span>
        </a>
      ))}
      <span class="space" />
      {user && <a class="you" href="/settings" title={t("you", { user })} aria-label={t("you", { user })}><Icon name="person" /><span class="word clip">{user}</span></a>}
      <div class="feet">
        <MenuButton class="bare" label={t("look.theme")} items={() => themes.map((x) => ({ text: t(`look.${x}`), on: theme.value === x, run: () => (theme.value = x) }))}>
          <Icon name={theme.value} /><span class="unseen">{t("look.theme")}</span>
        </MenuButton>
        <button type="button" class="bare" lang={language.value === "ko" ? "en" : "ko"} onClick={() => setLanguage(language.value === "ko" ? "en" : "ko")}>{language.value === "ko" ? "EN" : "한국어"}</button>
        <button type="button" class="bare" title={t("keys")} aria-label={t("keys")} onClick={() => (showingKeys.value = true)}><Icon name="keyboard" /></button>
      </div>
    </nav>
  );
}

function Help() {
  if (!showingKeys.value) return null;
  return (
    <Dialog title={t("keys")} close={() => (showingKeys.value = false)}>
      <dl class="help">
        {shortcuts().map((s) => <><dt key={s.keys}>{s.keys.split(" ").map((k) => <kbd key={k}>{keyName(k)}</kbd>)}</dt><dd>{t(s.text)}</dd></>)}
      </dl>
      <p class="muted small">{t("keys.note")}</p>
    </Dialog>
  );
}

/** Puts the focus where the work of a page begins: on what it marks with data-begin, or else at its top. */
export function begin(): void {
  const page = document.getElementById("page")!;
  const at = page.querySelector<HTMLElement>("[data-begin]");
  if (!at) {
    page.tabIndex = -1; // for now only: a click beside all controls must not end here
    page.addEventListener("blur", () => page.removeAttribute("tabindex"), { once: true });
  }
  (at ?? page).focus();
}

/** The first stop of the Tab key, seen only there. */
function Skip() {
  return <a class="button skip" href="#page" onClick={(e) => (e.preventDefault(), begin())}>{t("page.skip")}</a>;
}

/** What surrounds every page. An error in a page leaves the rest standing. */
export function Frame({ pages, finder, children }: { pages: readonly Page[]; finder: () => Promise<ComponentType<FinderProps>>; children: ComponentChildren }) {
  const [error, again] = useErrorBoundary((e) => console.error(e));
  // A hidden tab draws nothing, so its title follows the signal directly.
  useEffect(() => missed.subscribe((n) => (document.title = (n ? `(${n}) ` : "") + document.title.replace(/^\(\d+\) /, ""))), []);
  useKeys([
    { keys: "Ctrl+k", text: "find.what", run: () => (finding.value = !finding.value) },
    { keys: "?", text: "keys.help", run: () => (showingKeys.value = true) },
    ...pages.flatMap((p) => (p.nav ? [{ keys: `g ${p.nav.key}`, text: p.nav.text, run: () => go(p.nav!.href) }] : [])),
  ]);
  const old = link.value.state === "lost" && now.value - link.value.heard > 10_000;
  return (
    <div class={`frame ${old ? "stale" : ""}`}>
      <Skip />
      <Rail pages={pages} />
      <main class="page" id="page">
        {error ? <div class="empty"><h2>{t("page.broken")}</h2><code>{String(error)}</code><button type="button" onClick={again}>{t("again")}</button></div> : children}
      </main>
      {finding.value && <Finder load={finder} close={() => (finding.value = false)} />}
      <Menus /><Questions /><TimeLimitDialog /><OrganizeDialog /><Help /><Toasts />
    </div>
  );
}
