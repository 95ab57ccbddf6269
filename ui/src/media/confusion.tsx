import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Confusion, ConfusionCell } from "../api.gen";
import { looks, resolve } from "../charts/colors";
import { mt } from "../i18n/media";
import { number, percent } from "../lib/format";

/** With more classes the cells are too small for numbers, and the matrix is drawn as a heatmap. */
const mostWithNumbers = 24;

interface Matrix { classes: readonly string[]; cells: readonly ConfusionCell[]; totals: readonly number[] }

/**
 * Rows are the actual classes, and columns the predicted ones. Color shows the share of the row, so
 * that rare classes are readable too.
 */
export function ConfusionMatrix({ of, name }: { of: Confusion; name: string }) {
  const [shares, toggle] = useState(false);
  const m = useMemo((): Matrix => {
    const totals = (of.classes ?? []).map(() => 0);
    for (const c of of.cells ?? []) totals[c.actual]! += c.count;
    return { classes: of.classes ?? [], cells: of.cells ?? [], totals };
  }, [of]);
  const small = m.classes.length <= mostWithNumbers;
  return (
    <div class="confusion">
      <p class="row">
        <b>{mt("media.confusion")}</b>
        {of.accuracy !== null && <span class="muted">{mt("media.accuracy", { value: `${number(of.accuracy * 100, 1)}%` })}</span>}
        {small && <button type="button" aria-pressed={shares} onClick={() => toggle(!shares)}>{mt("media.shares")}</button>}
      </p>
      {small ? <Numbers m={m} shares={shares} name={name} /> : <Heatmap m={m} />}
    </div>
  );
}

function sentence(m: Matrix, c: ConfusionCell): string {
  return mt("media.cell", { actual: m.classes[c.actual]!, predicted: m.classes[c.predicted]!, count: number(c.count, 2), share: percent(c.count / (m.totals[c.actual] || 1)) });
}

function Numbers({ m, shares, name }: { m: Matrix; shares: boolean; name: string }) {
  const counts = new Map(m.cells.map((c) => [c.actual * m.classes.length + c.predicted, c.count]));
  return (
    <div class="scrolls" tabIndex={0} role="group" aria-label={`${mt("media.confusion")}: ${name}`}>
      <table class={m.classes.some((c) => c.length > 3) ? "turned" : ""}>
        <caption>{mt("media.axes")}</caption>
        <thead><tr><td />{m.classes.map((c) => <th scope="col" title={c}><span>{c}</span></th>)}</tr></thead>
        <tbody>
          {m.classes.map((label, actual) => (
            <tr>
              <th scope="row" class="clip" title={label}>{label}</th>
              {m.classes.map((_, predicted) => {
                const count = counts.get(actual * m.classes.length + predicted) ?? 0;
                const share = count / (m.totals[actual] || 1);
                return (
                  <td class={count === 0 ? "zero" : actual === predicted ? "hit" : "miss"} style={{ "--share": Math.sqrt(share) }} title={sentence(m, { actual, predicted, count })}>
                    {count === 0 ? "·" : shares ? percent(share) : number(count, 2)}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** One pixel per cell, and a list of the most frequent misclassifications. */
function Heatmap({ m }: { m: Matrix }) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const n = m.classes.length;
  useLayoutEffect(() => {
    const paint = canvas.current!.getContext("2d")!;
    const [hit, miss] = resolve(canvas.current!.parentElement!, ["var(--line-0)", "var(--line-1)"]) as [string, string];
    paint.clearRect(0, 0, n, n);
    for (const c of m.cells) {
      paint.globalAlpha = 0.15 + 0.85 * Math.sqrt(c.count / m.totals[c.actual]!);
      paint.fillStyle = c.actual === c.predicted ? hit : miss;
      paint.fillRect(c.predicted, c.actual, 1, 1);
    }
  }, [m, looks.value]);
  const worst = useMemo(() => m.cells.filter((c) => c.actual !== c.predicted).sort((a, b) => b.count - a.count).slice(0, 8), [m]);
  return (
    <>
      <canvas ref={canvas} width={n} height={n} role="img" aria-label={mt("media.heatmap", { n: number(n) })} onPointerMove={(e) => {
        const [predicted, actual] = [e.offsetX, e.offsetY].map((at) => Math.max(0, Math.min(n - 1, Math.floor(at / e.currentTarget.clientWidth * n)))) as [number, number];
        e.currentTarget.title = sentence(m, m.cells.find((c) => c.actual === actual && c.predicted === predicted) ?? { actual, predicted, count: 0 });
      }} />
      <p class="muted small">{mt("media.axes")}</p>
      {worst.length > 0 && <><b>{mt("media.mistakes")}</b><ol class="small">{worst.map((c) => <li>{sentence(m, c)}</li>)}</ol></>}
    </>
  );
}
