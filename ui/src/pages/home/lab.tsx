import type { Device, GPU, Shares, Timeline } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { hours, number, percent } from "../../lib/format";
import { experiments } from "../../live/live";
import { upcoming } from "../../parts/estimate";
import { keptFor } from "../../parts/forecast";
import { kindOf, model, named, outsiders, personColors } from "../../parts/gpus";

/** One GPU and its users. */
export interface Card {
  device: Device;
  gpu: GPU;
  kind: "free" | "mine" | "others" | "kept" | "outside" | "away";
  /** The users who hold it or for whom it is reserved. */
  users: readonly string[];
  /** When its experiments are expected to finish, or null if unknown. */
  until: number | null;
}

/** All GPUs of the lab from one user's perspective. */
export function cardsOf(devices: readonly Device[], timeline: Timeline | null, me: string): Card[] {
  const running = new Map(timeline?.gpus?.map((g) => [g.gpu, (g.spans ?? []).filter((s) => s.running)]));
  return devices.flatMap((device) => (device.gpus ?? []).map((gpu): Card => {
    const card = (kind: Card["kind"], users: readonly string[] = [], until: number | null = null) => ({ device, gpu, kind, users: [...new Set(users)], until });
    const kind = kindOf(device, gpu);
    if (kind === "busy") {
      const spans = running.get(gpu.uuid) ?? [];
      const users = gpu.holders?.length ? gpu.holders.map((h) => h.user) : [experiments.value.get(gpu.experiment!)?.user ?? spans[0]?.user ?? "?"];
      const known = spans.some((s) => s.experiment === gpu.experiment) && spans.every((s) => s.to);
      return card(users.includes(me) ? "mine" : "others", users, known ? Math.max(...spans.map((s) => Date.parse(s.to!))) : null);
    }
    if (kind === "outside") return card(kind, outsiders(gpu));
    if (kind === "kept") return card(kind, [gpu.kept ? keptFor(gpu.kept) : ""]);
    return card(kind === "free" ? kind : "away");
  }));
}

/** The earliest and latest time at which one user's GPUs are expected to be free. */
function until(cards: readonly Card[]): string {
  const ends = cards.flatMap((c) => c.until ?? []);
  if (!ends.length) return t("timeline.open");
  const [first, last] = [upcoming(Math.min(...ends)), upcoming(Math.max(...ends))];
  return t("home.until", { time: ends.length < cards.length ? t("forecast.later", { time: first }) : first === last ? first : `${first}–${last}` });
}

/**
 * An overview of the lab: one square per GPU, which are free, who holds the others, and this user's
 * usage.
 */
export function Lab({ cards, shares, me }: { cards: readonly Card[]; shares: Shares | null; me: string }) {
  const of = (kind: Card["kind"]) => cards.filter((c) => c.kind === kind);
  const byUser = (list: readonly Card[]) => [...Map.groupBy(list.flatMap((c) => c.users.map((user) => ({ user, c }))), (x) => x.user)]
    .map(([user, held]) => [user, held.map((x) => x.c)] as const).sort(([a], [b]) => Number(b === me) - Number(a === me) || a.localeCompare(b));
  const color = personColors(of("others").flatMap((c) => c.users).sort(), me);
  const tint = (kind: Card["kind"], user = "") => (kind === "others" ? { background: color(user) } : {});
  const row = (kind: Card["kind"], who: string, list: readonly Card[], more = "", href = "/") => (
    <li key={`${kind} ${who} ${list[0]!.gpu.uuid}`}><i data-kind={kind} style={tint(kind, who)} /><a class="clip name" href={href} title={who}>{who}</a><b>{number(list.length)}</b><span class="muted clip" title={more}>{more}</span></li>
  );
  const share = shares?.people?.find((p) => p.name === me);
  const filter = (word: string) => `/?find=${encodeURIComponent(word)}`;
  return (
    <section class="panel glance" aria-labelledby="home-lab">
      <header><h2 id="home-lab">{t("home.lab")}</h2><span class="space" /><a href="/timeline">{t("timeline")}</a></header>
      {cards.length === 0 ? <p class="none">{t("timeline.none")}</p> : (
        <>
          <p class="squares" role="img" aria-label={t("home.free.of", { free: number(of("free").length), all: number(cards.length) })}>
            {[...Map.groupBy(cards, (c) => c.device.id)].map(([id, list]) => <span key={id}>{list.map((c) => <i key={c.gpu.uuid} data-kind={c.kind} style={tint(c.kind, c.users[0])} title={[named(c.device, c.gpu), ...c.users].join(" · ")} />)}</span>)}
          </p>
          <ul class="holders">
            {[...Map.groupBy(of("free"), (c) => model(c.gpu.name))].map(([name, list]) => row("free", t("home.free"), list, `${name} · ${list.map((c) => named(c.device, c.gpu)).join(", ")}`, filter(name)))}
            {byUser([...of("mine"), ...of("others")]).map(([user, list]) => row(user === me ? "mine" : "others", user === me ? t("home.you", { user }) : user, list, until(list), filter(user)))}
            {byUser(of("outside")).map(([user, list]) => row("outside", user, list, t("home.outside"), filter(user)))}
            {byUser(of("kept")).map(([text, list]) => row("kept", t("home.kept"), list, text, "/timeline"))}
            {of("away").length > 0 && row("away", t("cluster.kind.off"), of("away"), [...new Set(of("away").map((c) => c.device.name))].join(", "))}
          </ul>
        </>
      )}
      {shares && <p class="myshare"><a href="/usage#shares">{t("home.share")}</a> <b>{percent(share?.fraction ?? 0)}</b> <span class="muted">{t("home.share.hours", { hours: hours(share?.gpu_seconds ?? 0) })}</span></p>}
    </section>
  );
}
