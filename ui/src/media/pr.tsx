import { useState } from "preact/hooks";
import type { PRCurve } from "../api.gen";
import { colorName, dash } from "../charts/colors";
import { Sign } from "../charts/readout";
import { mt } from "../i18n/media";
import { number } from "../lib/format";

/** The plot area within a 320 × 250 image. */
const box = { left: 44, top: 8, width: 266, height: 204 };
const x = (recall: number) => box.left + recall * box.width;
const y = (precision: number) => box.top + (1 - precision) * box.height;
const marks = [0, 0.25, 0.5, 0.75, 1];

/**
 * Precision over recall, with one line per class. The lines are step functions whose area is the
 * average precision.
 */
export function PRCurves({ curves, mean }: { curves: readonly PRCurve[]; mean: number | null }) {
  const [lit, light] = useState(-1);
  const summary = mt(curves.length > 1 ? "media.map" : "media.ap", { value: number(mean ?? 0, 3) });
  return (
    <div class="pr">
      <p class="row"><b>{mt("media.pr")}</b><span class="muted">{summary}</span></p>
      <svg viewBox="0 0 320 250" role="img" aria-label={`${mt("media.pr")}: ${summary}`}>
        {marks.map((m) => (
          <>
            <path class="rule" d={`M${x(0)} ${y(m)}H${x(1)}M${x(m)} ${y(0)}V${y(1)}`} />
            <text x={x(0) - 6} y={y(m) + 3} text-anchor="end">{number(m, 2)}</text>
            <text x={x(m)} y={y(0) + 14} text-anchor="middle">{number(m, 2)}</text>
          </>
        ))}
        <text x={x(0.5)} y={244} text-anchor="middle">{mt("media.recall")}</text>
        <text transform={`translate(10 ${y(0.5)}) rotate(-90)`} text-anchor="middle">{mt("media.precision")}</text>
        {curves.map((c, i) => (
          <path class={`curve ${lit < 0 ? "" : lit === i ? "lit" : "dim"}`} style={{ stroke: colorName(i) }} stroke-dasharray={dash(i).join(" ")}
            d={(c.recall ?? []).map((r, k) => `${k ? "V" : `M${x(0)} `}${y(c.precision![k]!).toFixed(1)}H${x(r).toFixed(1)}`).join("")} />
        ))}
      </svg>
      {(curves.length > 1 || curves[0]!.class) && (
        <ul class="legend small">
          {curves.map((c, i) => (
            <li class={lit === i ? "lit" : ""} onPointerEnter={() => light(i)} onPointerLeave={() => light(-1)}><Sign color={i} /> {c.class} <span class="muted">{number(c.ap, 3)}</span></li>
          ))}
        </ul>
      )}
    </div>
  );
}
