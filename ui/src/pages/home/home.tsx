import "../../base";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Experiment, Queue, Shares, Timeline } from "../../api.gen";
import { finding, Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { number, when } from "../../lib/format";
import { useKeys } from "../../lib/keys";
import { keepSpot, spotOf } from "../../lib/spots";
import { useList } from "../../live/lists";
import { devices, experiments, me, order } from "../../live/live";
import { useRead } from "../../live/read";
import { telling } from "../../live/tell";
import { toggleTelling } from "../../actions/telling";
import { Icon } from "../../parts/icon";
import { Skeleton } from "../../parts/skeleton";
import { toast } from "../../parts/toast";
import { Why } from "../../parts/why";
import { cardsOf, Lab } from "./lab";
import { grouped, Result, Running, Waiting, type Group } from "./lines";
import { useLooked } from "./looked";

const endOf = (e: Experiment) => Date.parse(e.ended_at ?? "") || 0;

/**
 * Whether a finished experiment is news to its owner. Their own cancellation is not; a reason that
 * they typed has no message code.
 */
function isNews(e: Experiment): boolean {
  if (e.status !== "cancelled") return e.ended_at !== null;
  const why = e.codes?.message;
  return typeof why === "object" && why.args?.user !== e.user;
}

/** A list with a heading. It shows the first lines of a long list, and more on request. */
function Panel({ id, title, more, groups, most, none, line }: { id: string; title: ComponentChildren; more?: ComponentChildren; groups: readonly Group[]; most: number; none: ComponentChildren; line: (g: Group) => ComponentChildren }) {
  const [shown, show] = useState(most);
  return (
    <section class={`panel ${id}`} aria-labelledby={`home-${id}`}>
      <header><h2 id={`home-${id}`}>{title}</h2><span class="space" />{more}</header>
      {groups.length ? <ul class="entries">{groups.slice(0, shown).map(line)}</ul> : <p class="none">{none}</p>}
      {groups.length > shown && <button type="button" class="bare rest" onClick={() => show(shown + 20)}>{t("home.more", { n: number(groups.length - shown) })}</button>}
    </section>
  );
}

/** The arrow keys, j and k move between lines, and Back returns to the line that was opened. */
function useStops(ready: boolean): void {
  const stops = () => [...document.querySelectorAll<HTMLElement>(".home [data-stop]")];
  const step = (by: 1 | -1) => {
    const all = stops();
    const at = all.findIndex((x) => x.closest("li")!.contains(document.activeElement));
    all[at < 0 ? 0 : at + by]?.focus();
  };
  useKeys([
    { keys: "j", text: "keys.next", run: () => step(1) }, { keys: "k", text: "keys.previous", run: () => step(-1) },
    { keys: "ArrowDown", text: "keys.next", run: () => step(1) }, { keys: "ArrowUp", text: "keys.previous", run: () => step(-1) },
  ]);
  useLayoutEffect(() => {
    if (!ready) return;
    const body = document.querySelector<HTMLElement>(".body.home")!;
    const spot = spotOf("home");
    body.scrollTop = spot?.top ?? 0;
    if (typeof spot?.row === "number") stops()[spot.row]?.focus({ preventScroll: true });
    const keep = (e: Event) => keepSpot("home", { top: body.scrollTop, row: stops().findIndex((x) => x.closest("li")!.contains(e.target as Node)), offset: 0 });
    body.addEventListener("click", keep);
    return () => body.removeEventListener("click", keep);
  }, [ready]);
}

/**
 * How long the page waits for all responses before it shows partial data, in milliseconds.
 * Rendering all parts together avoids layout shifts.
 */
const patience = 4000;

function Loading() {
  return (
    <div class="body home" aria-busy="true">
      <div class="loading">
        <Skeleton height={72} />
        <div class="panels"><Skeleton height={280} /><Skeleton height={280} /></div>
      </div>
    </div>
  );
}

function Mine({ user }: { user: string }) {
  const own = `user=${encodeURIComponent(user)}`;
  const all = experiments.value;
  const mine = useMemo(() => [...all.values()].filter((e) => e.user === user), [all, user]);
  const { since, markRead } = useLooked(user, (): number | null => (ended.whole ? mine.reduce((n, e) => Math.max(n, endOf(e)), 0) : null));
  const [from] = useState(since.upTo);
  const open = useList(`${own}&status=running,pending,held&sort=queue`);
  const ended = useList(`${own}&status=completed,failed,cancelled&sort=-ended&since=${new Date(from).toISOString()}`);
  const recent = useRead<Queue>(`/api/queue?${own}&status=completed,failed&sort=-ended&limit=50`, 0);
  const held = (devices.value ?? []).map((d) => d.running?.join()).join();
  const timeline = useRead<Timeline>("/api/timeline", 15_000, [held]);
  const shares = useRead<Shares>("/api/shares", 60_000);
  const [why, explain] = useState<number | null>(null);
  const [late, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLate(true), patience);
    return () => clearTimeout(timer);
  }, []);
  const ready = !!open.counts && !!ended.counts && (late || (devices.value !== null && [recent, timeline, shares].every((r) => r.answer || r.error)));
  useStops(ready);

  const lists = useMemo(() => {
    const places = new Map(order.value.map((id, i) => [id, i]));
    const newestFirst = (list: Experiment[]) => list.map((e) => [endOf(e), e] as const).sort((a, b) => b[0] - a[0]).map((x) => x[1]);
    const news = newestFirst(mine.filter((e) => isNews(e) && endOf(e) > since.upTo));
    const before = new Map([...(recent.answer?.experiments ?? []), ...mine].map((e) => [e.id, e]));
    return {
      news,
      earlier: newestFirst([...before.values()].filter((e) => isNews(e) && endOf(e) <= since.upTo)),
      running: mine.filter((e) => e.status === "running").sort((a, b) => a.id - b.id),
      waiting: mine.filter((e) => e.status === "pending" || e.status === "held").sort((a, b) => (places.get(a.id) ?? 1e9 + a.id) - (places.get(b.id) ?? 1e9 + b.id)),
    };
  }, [mine, since.upTo, recent.answer, order.value]);
  if (!ready) return <Loading />;

  const key = (g: Group) => g[0].sweep ?? g[0].id;
  const cards = cardsOf(devices.value ?? [], timeline.answer, user);
  const free = cards.filter((c) => c.kind === "free").length;
  const count = (status: Experiment["status"]) => lists.news.filter((e) => e.status === status).length;
  const failedFirst = grouped(lists.news).sort((a, b) => Number(b.every((e) => e.status === "failed")) - Number(a.every((e) => e.status === "failed")));
  const sinceTime = when(since.at);
  const newsTitle = since.at === since.upTo ? t("home.news.first", { time: sinceTime }) : <>{t("home.news")} <span class="muted">{sinceTime}</span></>;
  const endedSince = (state: string) => `/queue?mine=1&state=${state}&find=${encodeURIComponent(`ended>${new Date(since.upTo + 1).toISOString()}`)}`;
  const explained = why === null ? undefined : all.get(why);
  const tile = (href: string, n: string, text: string, look = "") => <a href={href}><b class={look}>{n}</b><span class="clip">{text}</span></a>;
  return (
    <div class="body home">
      <nav class="totals" aria-label={t("home.summary")}>
        {tile(endedSince("completed"), number(count("completed")), t("home.completed"), count("completed") ? "good" : "muted")}
        {tile(endedSince("failed"), number(count("failed")), t("home.failed"), count("failed") ? "bad" : "muted")}
        {tile("/queue?mine=1&state=running", number(lists.running.length), t("status.running"), lists.running.length ? "busy" : "muted")}
        {tile("/queue?mine=1&state=pending", number(open.whole ? lists.waiting.filter((e) => e.status === "pending").length : open.counts!.pending ?? 0), t("status.pending"), lists.waiting.length ? "" : "muted")}
        {tile("/", `${number(free)}/${number(cards.length)}`, t("home.free.gpus"), free ? "good" : "")}
      </nav>
      <div class="panels">
        <div>
          <Panel id="news" title={newsTitle} groups={failedFirst} most={8} none={t("home.news.none")}
            more={lists.news.length > 0 && <button type="button" class="bare" onClick={() => toast(t("home.read"), { undo: markRead() })}>{t("home.markread")}</button>}
            line={(g) => <Result key={key(g)} group={g} />} />
          <Panel id="running" title={t("status.running")} groups={grouped(lists.running)} most={12} line={(g) => <Running key={key(g)} group={g} />}
            none={<>{t("home.running.none")} {me.value?.role !== "viewer" && <a href="/execute">{t("queue.empty.go")}</a>}</>} />
          {lists.news.length === 0 && lists.earlier.length > 0 && (
            <Panel id="earlier" title={t("home.earlier")} more={<a href="/queue?mine=1&state=completed,failed">{t("all")}</a>} groups={grouped(lists.earlier).slice(0, 4)} most={4} none=""
              line={(g) => <Result key={key(g)} group={g} />} />
          )}
        </div>
        <div>
          <Panel id="next" title={t("home.next")} more={<a href="/queue?mine=1">{t("nav.queue")}</a>} groups={grouped(lists.waiting)} most={4} none={t("home.next.none")}
            line={(g) => <Waiting key={key(g)} group={g} explain={explain} />} />
          <Lab cards={cards} shares={shares.answer} me={user} />
        </div>
      </div>
      {explained && <Why experiment={explained} close={() => explain(null)} />}
    </div>
  );
}

/** The home page: the user's finished and running experiments, and the available GPUs. */
export default function Home() {
  const user = me.value?.user;
  return (
    <>
      <Head title={t("nav.home")} help="runs#in-the-web-ui">
        <button type="button" class="bare phone-only" aria-label={t("find")} onClick={() => (finding.value = true)}><Icon name="search" /></button>
        <button type="button" class="notify" aria-pressed={telling.value} title={t("home.notify.what")} onClick={() => void toggleTelling()}><Icon name="bell" size={14} /><span>{t("home.notify")}</span></button>
        <a class="phone-only who" href="/settings" aria-label={t("you", { user: user ?? "" })}><Icon name="person" /><span class="clip">{user}</span></a>
      </Head>
      {user ? <Mine key={user} user={user} /> : <Loading />}
    </>
  );
}
