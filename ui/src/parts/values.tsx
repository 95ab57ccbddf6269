import { t } from "../i18n/i18n";
import { place, setQuery } from "../lib/router";

const choices = ["result", "last", "best"] as const;

/**
 * Which value stands for each metric: the one at the step where the goal is best, the last one, or
 * the metric's own best.
 */
export type Values = (typeof choices)[number];

/** Returns the choice in the URL. Without a goal there is no best step. */
export function chosenValues(ranked: boolean): Values {
  const asked = choices.find((v) => v === place.value.searchParams.get("values")) ?? "result";
  return asked === "result" && !ranked ? "last" : asked;
}

/** ValuesSelect stores the choice in the URL, together with the parameters that `also` returns. */
export function ValuesSelect({ ranked, also }: { ranked: boolean; also?: (v: Values) => Record<string, string | null> }) {
  const choose = (v: Values) => setQuery({ values: v, ...also?.(v) });
  return (
    <select aria-label={t("result.values")} title={t("result.values")} value={chosenValues(ranked)} onChange={(e) => choose(e.currentTarget.value as Values)}>
      {choices.map((v) => <option key={v} value={v} disabled={v === "result" && !ranked}>{t(`result.values.${v}`)}</option>)}
    </select>
  );
}
