import type { Explanation, Kept, Transfer } from "../api.gen";
import { language, t } from "../i18n/i18n";
import { bytes, now, when } from "../lib/format";
import { positionOf } from "../live/live";
import { ConditionText } from "./conditions";
import { aboutRange, deadline, startText, timeLeft, upcoming } from "./estimate";
import { Said } from "./said";
import { Bar } from "./spark";

/** Describes for whom a GPU is reserved, and until when. */
export function keptFor(k: Kept): string {
  const span = [
    k.from && Date.parse(k.from) > now.value && t("kept.from", { time: when(k.from) }),
    k.until ? t("kept.until", { time: k.experiment ? t("forecast.about", { time: upcoming(k.until) }) : when(k.until) }) : t("kept.starts"),
  ].filter(Boolean).join(" ");
  return t("kept.for", { who: k.experiment ? `${k.user} #${k.experiment}` : k.user || t("reserve.maintenance"), when: span });
}

const ordinal = (n: number) => n + ((Math.floor(n / 10) % 10 !== 1 && ["", "st", "nd", "rd"][n % 10]) || "th");

/** Formats a queue position: 2nd in line. */
export const inLine = (n: number): string => t("forecast.line", { n: language.value === "en" ? ordinal(n) : n });

/** The summary of why an experiment is waiting, and its expected and promised start times. */
export function Headline({ of: x }: { of: Explanation }) {
  return (
    <>
      <p class={`headline ${x.summary && !x.paused ? "summary" : ""}`}>
        {x.paused ? <Said of={x.paused} field="reason" /> : <Said of={x} field={x.summary ? "summary" : "sentence"} />}
        {x.line > 0 && ` · ${inLine(positionOf({ id: x.id, position: x.line }))}`}
        {(x.estimate || x.status === "pending") && <> · <span data-start>{startText(x.estimate, !!x.paused, aboutRange)}</span></>}
      </p>
      {x.conditions?.map((c) => <p key={c.type}><ConditionText of={c} /></p>)}
      <PromisedStart of={x} />
    </>
  );
}

/** The time by which the scheduler has promised to start a run, unless it has passed. */
export function PromisedStart({ of: x }: { of: Explanation }) {
  return x.starts_by && Date.parse(x.starts_by) > now.value ? <p class="good">{t("forecast.promise", { time: deadline(x.starts_by) })}</p> : null;
}

/** What an explanation's estimate is based on, or why it has none. */
export function Basis({ of: x }: { of: Explanation }) {
  const e = x.estimate ?? x.left;
  if (e?.basis) return <>{t("forecast.basis")} <Said of={e} field="basis" /></>;
  return x.no_estimate ? <>{t("forecast.basis.none")} <Said of={x} field="no_estimate" /></> : null;
}

/** Lists the changes that would start an experiment now, or the reasons that it has waited. */
export function Points({ of: x, field }: { of: Explanation; field: "hints" | "waited" }) {
  return x[field]?.length ? <ul class="findings">{x[field]!.map((text, i) => <li key={text}><Said of={x} field={`${field}.${i}`} /></li>)}</ul> : null;
}

/** The progress of the copies that an experiment waits for. */
export function TransferLine({ of: x }: { of: Transfer }) {
  const figures = [`${bytes(x.done)} / ${bytes(x.total)}`, x.rate > 0 && `${bytes(x.rate)}/s`, x.left_s !== null && timeLeft(x.left_s)];
  return (
    <p class="row transfer">
      <a href="/datasets"><Said of={x} field="what" /> → {x.nodes?.join(", ")}</a>
      <Bar share={x.fraction} high={2} /><span class="muted">{figures.filter(Boolean).join(" · ")}</span>
    </p>
  );
}
