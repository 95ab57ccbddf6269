import type { Signal } from "@preact/signals";
import { t } from "../i18n/i18n";
import { colorName, dash } from "./colors";
import { valueAt, type Axis, type Line, type Trace } from "./data";
import { crosshair } from "./settings";
import { placeName } from "./ticks";

interface Props {
  traces: readonly Trace[];
  lit: Signal<Line["id"] | null>;
  say: (v: number) => string;
  axis: Axis;
}

/** The sign of a line: its colour and its dashes. */
export function Sign({ color }: { color: number }) {
  return <svg class="swatch" width="16" height="8" aria-hidden="true"><line x1="0" y1="4" x2="16" y2="4" stroke-dasharray={dash(color).join(" ")} style={{ stroke: colorName(color) }} /></svg>;
}

/** The value at the crosshair, or the last one, in the head of a chart. */
export function Readout({ traces, lit, say }: Props) {
  const at = crosshair.value;
  const trace = traces.find((x) => x.line.id === lit.value) ?? (traces.length === 1 ? traces[0] : undefined);
  if (!trace) return null;
  const bad = trace.diverged !== undefined && (!at || at.x >= trace.diverged);
  const v = at ? valueAt(trace, at.x) : trace.ys.findLast((y) => y !== null);
  return <output class="clip">{traces.length > 1 && <><Sign color={trace.line.color} /> {trace.line.name} </>}{!at && <span class="muted small">{t("last")} </span>}<b>{bad ? "NaN" : v == null ? "–" : say(v)}</b></output>;
}

const most = 10;

/** What stands beside the pointer: the place, and the values there. */
export function Tip({ by, traces, lit, say, axis }: Props & { by: object }) {
  const at = crosshair.value;
  if (at?.by !== by || traces.length === 0) return null;
  const all = traces.map((x) => ({ x, v: valueAt(x, at.x) })).filter((r) => r.v !== null).sort((a, b) => b.v! - a.v!);
  const chosen = all.findIndex((r) => r.x.line.id === lit.value);
  const first = Math.max(0, Math.min(chosen - most / 2, all.length - most));
  return (
    <div class="tip" aria-hidden="true" ref={(el) => {
      if (!el) return;
      // Beside the pointer, on the side where there is room.
      const plot = el.parentElement!;
      const left = at.left + (plot.querySelector<HTMLElement>(".u-over")?.offsetLeft ?? 0);
      const over = left + 14 + el.offsetWidth > plot.clientWidth;
      el.style.left = `${over ? Math.max(0, left - 14 - el.offsetWidth) : left + 14}px`;
      el.style.top = `${Math.max(0, Math.min((at.top ?? 0) - 10, plot.clientHeight - el.offsetHeight))}px`;
    }}>
      <p class="muted">{placeName(axis, at.x)}</p>
      {all.slice(first, first + most).map(({ x, v }) => (
        <p key={x.line.id} class={x.line.id === lit.value ? "lit" : ""}>
          <Sign color={x.line.color} /><span class="clip">{x.line.name}{x.line.n !== undefined && ` (n = ${x.line.n})`}</span><b>{say(v!)}</b>
        </p>
      ))}
      {all.length > most && <p class="muted">{t("others", { n: all.length - most })}</p>}
    </div>
  );
}
