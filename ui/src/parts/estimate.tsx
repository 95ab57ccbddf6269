import type { Availability, Estimate, Experiment } from "../api.gen";
import { said, t } from "../i18n/i18n";
import { duration, now, when } from "../lib/format";

// This file formats every expected time in the web UI, as ui/api/forecasttext.go does for the
// command line. The times come from the server. Their texts follow the clock, so that an open page
// never shows one that has passed.

const minute = 60_000;
/** How long an estimate may be overdue before it counts as unknown. The server sends a newer one. */
const grace = 2 * minute;

/** Like when, for an expected time. One that has passed is shown as the current time. */
export const upcoming = (at: string | number): string => when(Math.max(+new Date(at), now.value));

/** Formats a latest time. It rounds up, so that the text is never earlier than the time. */
export const deadline = (at: string): string => upcoming(Date.parse(at) + minute - 1);

type Maybe = Estimate | null | undefined;

/** Returns the milliseconds until an estimate, or null if it has no time. */
function untilOf(e: Maybe): number | null {
  if (!e || e.overrun) return null;
  return now.value > Date.parse(e.latest ?? e.at) + grace ? null : Date.parse(e.at) - now.value;
}

/** Formats an estimate as "about 14:20", "any moment" or "unknown". */
export function about(e: Maybe): string {
  const until = untilOf(e);
  if (until === null) return t(e?.overrun ? "forecast.unknown.overrun" : "forecast.unknown");
  return until > 0 ? t("forecast.about", { time: when(now.value + until) }) : t("forecast.soon");
}

/** Like about, with the range: "about 14:20 (13:50–15:30)". */
export function aboutRange(e: Maybe): string {
  const until = untilOf(e);
  if (until === null || !e?.earliest) return about(e);
  if (!e.latest) return until > 0 ? `${about(e)} (${t("forecast.later", { time: upcoming(e.earliest) })})` : about(e);
  if (Date.parse(e.latest) - Math.max(Date.parse(e.earliest), now.value) < minute) return about(e);
  return `${about(e)} (${until > 0 ? `${upcoming(e.earliest)}–${deadline(e.latest)}` : t("forecast.by", { time: deadline(e.latest) })})`;
}

/** An estimate's range and basis, for a tooltip. */
export const details = (e: Maybe): string | undefined => (e ? [aboutRange(e), said(e, "basis")].filter(Boolean).join(" · ") : undefined);

/** Formats a remaining time as "19m left" or "<1m left". */
export function timeLeft(seconds: number): string {
  return t("queue.left", { time: seconds < 60 ? `<${duration(60)}` : duration(Math.round(seconds / 60) * 60) });
}

/** The time until the end of a run or sweep: "19m left", "overrun" or "time left unknown". */
export function Left({ of: e }: { of: Maybe }) {
  const until = untilOf(e);
  if (until !== null) return <span title={details(e)}>{timeLeft(until / 1000)}</span>;
  return e?.overrun ? <span class="warn" title={said(e, "basis")}>{t("forecast.overrun")}</span> : <span class="muted">{t("forecast.left.unknown")}</span>;
}

/** Formats when a pending experiment starts or a paused one continues. */
export function startText(e: Maybe, paused: boolean, format = about): string {
  const verb = paused ? "continues" : "starts";
  return untilOf(e) === null ? t(`forecast.${verb}.unknown`) : t(`forecast.${verb}`, { time: format(e) });
}

/** When a pending experiment starts or continues. */
export function Start({ of: { expected_start: e, paused } }: { of: Experiment }) {
  return <span class={untilOf(e) === null ? "muted" : "start"} title={details(e)}>{startText(e, !!paused)}</span>;
}

/** Formats when GPUs become available: "1 GPU now, 2 at 07:10, 4 at 07:25". */
export function availabilityText({ free }: Availability): string {
  // Of the numbers that become available in the same minute, the largest is last and stays.
  const counts = new Map<string, number>();
  for (const { gpus, from } of free ?? []) {
    const until = untilOf(from);
    if (from && until === null) continue;
    counts.set(until === null ? t("timeline.now") : until > 0 ? t("forecast.at", { time: when(from!.at) }) : t("forecast.soon"), gpus);
  }
  return [...counts].map(([time, n], i) => t(i ? "forecast.free.more" : "forecast.free", { n, when: time })).join(", ") || t("forecast.free.unknown");
}
