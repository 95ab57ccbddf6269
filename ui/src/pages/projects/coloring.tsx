import type { JSX } from "preact";
import type { ResultRow } from "../../api.gen";
import { colorName, colors, gray, onRamp } from "../../charts/colors";
import { Sign } from "../../charts/readout";
import { rt } from "../../i18n/results";
import { place, setQuery } from "../../lib/router";
import { Select } from "../../parts/select";
import { order, show, type Cell, type Trait } from "./values";

/** Colors runs by the value of a hyperparameter. */
export interface Coloring {
  by: Trait;
  /** The values that occur, in ascending order. */
  values: readonly Cell[];
  /** Set if there are more numbers than colors, so that they lie on a gradient. */
  ramp: boolean;
  of: (value: Cell) => number;
}

/** Returns the coloring that the URL asks for, or null if each run has its own color. */
export function coloringOf(rows: readonly ResultRow[], keys: readonly Trait[]): Coloring | null {
  const by = keys.find((x) => x.id === place.value.searchParams.get("color"));
  if (!by) return null;
  const values = [...new Set(rows.map(by.of))].filter((v) => v !== null).sort((a, b) => order(a, b, false));
  if (values.length < colors || !values.every((v) => typeof v === "number")) {
    // Gray is reserved for runs without the hyperparameter.
    return { by, values, ramp: false, of: (v) => (v === null ? gray : values.indexOf(v) + Math.floor(values.indexOf(v) / gray)) };
  }
  const [min, max] = [values[0]!, values.at(-1)!];
  const scale = min > 0 && max / min >= 50 ? Math.log : Number;
  return { by, values, ramp: true, of: (v) => (typeof v === "number" ? onRamp((scale(v) - scale(min)) / (scale(max) - scale(min))) : gray) };
}

/** ColorBy chooses the hyperparameter by which runs are colored, and explains the colors. */
export function ColorBy({ keys, coloring: c }: { keys: readonly Trait[]; coloring: Coloring | null }): JSX.Element | null {
  if (keys.length === 0) return null;
  return (
    <div class="coloring">
      <label>{rt("color")}
        <Select name="color" options={[["", rt("color.run")], ...keys.map((x) => [x.id, x.name] as const)]} value={c?.by.id ?? ""} onChange={(color) => setQuery({ color })} />
      </label>
      {c && (
        <ul class="legend" aria-label={rt("color.key", { name: c.by.name })}>
          {c.ramp
            ? <li>{show(c.values[0]!, false)} <i class="ramp" style={{ background: `linear-gradient(90deg in oklab, ${[0, 0.5, 1].map((at) => colorName(onRamp(at))).join()})` }} /> {show(c.values.at(-1)!, false)}</li>
            : c.values.slice(0, 3 * gray).map((v) => <li key={v}><Sign color={c.of(v)} /> <span class="clip">{show(v, false)}</span></li>)}
          {!c.ramp && c.values.length > 3 * gray && <li>…</li>}
        </ul>
      )}
    </div>
  );
}
