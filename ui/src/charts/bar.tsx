import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { t } from "../i18n/i18n";
import { rt } from "../i18n/results";
import { number } from "../lib/format";
import type { Axis } from "./data";
import { maxSmoothing, setView, view } from "./settings";

/** The slider's places are spread so that the strong smoothings, which differ most, have room. */
const weightOf = (at: number) => (at === 0 ? 0 : Math.min(maxSmoothing, 1 - (1 - at / 100) ** 2));
const placeOf = (weight: number) => Math.round(100 * (1 - Math.sqrt(1 - weight)));

/** How all charts of a page are drawn. */
export function ViewBar({ axes, inEpochs, ranked, coloring, children }: { axes: readonly Axis[]; inEpochs: boolean; ranked: boolean; coloring: ComponentChildren; children?: ComponentChildren }) {
  const v = view.value;
  const [at, slide] = useState(placeOf(v.smoothing));
  const said = useRef(v.smoothing); // what comes back from here must not move a slider that somebody still holds
  useEffect(() => {
    if (v.smoothing !== said.current) slide(placeOf(v.smoothing));
    said.current = v.smoothing;
  }, [v.smoothing]);
  useEffect(() => {
    if (at === placeOf(v.smoothing)) return;
    const soon = setTimeout(() => { // the server does the work
      said.current = Number(weightOf(at).toFixed(3));
      setView({ smoothing: said.current });
    }, 120);
    return () => clearTimeout(soon);
  }, [at]);
  const flip = (on: boolean, name: string, change: () => void, title?: string) => <button type="button" aria-pressed={on} title={title} onClick={change}>{name}</button>;
  return (
    <div class="viewbar">
      {children}
      <label>{t("charts.x")}
        <select value={v.axis} onChange={(e) => setView({ axis: e.currentTarget.value as Axis })}>
          {axes.map((a) => <option key={a} value={a}>{t(`charts.axis.${a === "step" && inEpochs ? "epoch" : a}`)}</option>)}
        </select>
      </label>
      <span class="flips" role="group" aria-label={t("charts.scales")}>
        {flip(v.logX, t("charts.logx"), () => setView({ logX: !v.logX }))}
        {flip(v.logY, t("charts.logy"), () => setView({ logY: !v.logY }))}
        {flip(v.calm, t("charts.calm"), () => setView({ calm: !v.calm }), t("charts.calm.why"))}
        {ranked && flip(!!v.focus, rt("chart.focus"), () => setView({ focus: !v.focus }), rt("chart.focus.why"))}
      </span>
      <label>{t("charts.smoothing")}
        <input type="range" min="0" max="97" value={at} onInput={(e) => slide(Number(e.currentTarget.value))} aria-valuetext={number(weightOf(at), 3)} />
        <output>{number(weightOf(at), 2)}</output>
      </label>
      {coloring}
      {v.zoom && <button type="button" onClick={() => setView({ zoom: null })}>{t("charts.all")}</button>}
    </div>
  );
}
