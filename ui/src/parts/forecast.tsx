import type { Estimate, Explanation, Kept, Transfer } from "../api.gen";
import { language, t } from "../i18n/i18n";
import { bytes, duration } from "../lib/format";
import { Said } from "./said";
import { Bar } from "./spark";

const formats = new Map<string, Intl.DateTimeFormat>();
const near = (at: string | number) => Math.abs(+new Date(at) - Date.now()) < 600_000;

/**
 * Formats a time in the user's time zone, with the day unless it is today, and with seconds if it
 * is close to now.
 */
export function clock(at: string | number, seconds = near(at)): string {
  const d = new Date(at);
  const today = new Date();
  const days = Math.round((new Date(d).setHours(12) - today.setHours(12)) / 86_400_000);
  const options: Intl.DateTimeFormatOptions = {
    hourCycle: "h23", hour: "2-digit", minute: "2-digit", ...(seconds && { second: "2-digit" }),
    ...(days !== 0 && days !== 1 && { month: "short", day: "numeric" }), ...(Math.abs(days) > 180 && { year: "numeric" }),
  };
  const key = language.value + Object.keys(options).join();
  if (!formats.has(key)) formats.set(key, new Intl.DateTimeFormat(language.value, options));
  const time = formats.get(key)!.format(d);
  return days === 1 ? t("forecast.tomorrow", { time }) : time;
}

/** Formats an estimate with its range: about 14:20 (13:50–15:30). */
export function about(e: Estimate): string {
  // An older leader sends only seconds.
  const text = t("forecast.about", { time: clock(Date.parse(e.at) > 0 ? e.at : Date.now() + e.seconds * 1000) });
  if (!e.earliest) return text;
  const earliest = clock(e.earliest, near(e.at));
  if (!e.latest) return `${text} (${t("forecast.later", { time: earliest })})`;
  const latest = clock(e.latest, near(e.at));
  return earliest === latest ? text : `${text} (${earliest}–${latest})`;
}

/** Describes for whom a GPU is reserved, and until when. */
export function keptFor(k: Kept): string {
  const when = [
    k.from && Date.parse(k.from) > Date.now() && t("kept.from", { time: clock(k.from) }),
    k.until ? t("kept.until", { time: k.experiment ? t("forecast.about", { time: clock(k.until) }) : clock(k.until) }) : t("kept.starts"),
  ].filter(Boolean).join(" ");
  return t("kept.for", { who: k.experiment ? `${k.user} #${k.experiment}` : k.user || t("reserve.maintenance"), when });
}

const ordinal = (n: number) => n + ((Math.floor(n / 10) % 10 !== 1 && ["", "st", "nd", "rd"][n % 10]) || "th");

/** Formats a queue position: 2nd in line. */
export const inLine = (n: number): string => t("forecast.line", { n: language.value === "en" ? ordinal(n) : n });

/** The summary of why an experiment is waiting, and its promised start time. */
export function Headline({ of: x }: { of: Explanation }) {
  return (
    <>
      <p class={`headline ${x.summary ? "summary" : ""}`}>
        <Said of={x} field={x.summary ? "summary" : "sentence"} />
        {x.line > 0 && ` · ${inLine(x.line)}`}
        {x.estimate ? ` · ${about(x.estimate)}` : x.line > 0 && ` · ${t("forecast.none")}`}
      </p>
      {x.starts_by && <p class="good">{t("forecast.promise", { time: clock(x.starts_by) })}</p>}
    </>
  );
}

/** Lists the changes that would start an experiment now, or the reasons that it has waited. */
export function Points({ of: x, field }: { of: Explanation; field: "hints" | "waited" }) {
  return x[field]?.length ? <ul class="findings">{x[field]!.map((text, i) => <li key={text}><Said of={x} field={`${field}.${i}`} /></li>)}</ul> : null;
}

/** The progress of the copies that an experiment waits for. */
export function TransferLine({ of: x }: { of: Transfer }) {
  const figures = [`${bytes(x.done)} / ${bytes(x.total)}`, x.rate > 0 && `${bytes(x.rate)}/s`, x.left_s !== null && t("queue.left", { time: duration(x.left_s) })];
  return (
    <p class="row transfer">
      <a href="/datasets"><Said of={x} field="what" /> → {x.nodes?.join(", ")}</a>
      <Bar share={x.fraction} high={2} /><span class="muted">{figures.filter(Boolean).join(" · ")}</span>
    </p>
  );
}
