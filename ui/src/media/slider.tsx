import { mt } from "../i18n/media";
import { stepName } from "./data";

export interface Steps {
  axis: string;
  /** In ascending order. */
  steps: readonly number[];
  /** The displayed step, or null to follow the newest. */
  step: number | null;
  choose: (step: number | null) => void;
  /** Called when the slider is released. */
  done?: (step: number | null) => void;
}

/** The index of the displayed step: the last one at or before the chosen step. */
export function placeOf({ steps, step }: Pick<Steps, "steps" | "step">): number {
  return step === null ? steps.length - 1 : Math.max(0, steps.findLastIndex((s) => s <= step));
}

/** The step value for an index. The end of the slider follows the newest step as more arrive. */
function choiceAt(steps: readonly number[], at: number): number | null {
  return at >= steps.length - 1 ? null : steps[Math.max(0, at)]!;
}

export function moveStep(p: Steps, by: number): void {
  const step = choiceAt(p.steps, placeOf(p) + by);
  p.choose(step);
  p.done?.(step);
}

/** A slider over the steps at which files were written. */
export function StepSlider(p: Steps) {
  if (p.steps.length === 0) return null;
  const at = placeOf(p);
  const name = stepName(p.axis, p.steps[at]!);
  return (
    <span class="stepper">
      {p.steps.length > 1 && (
        <input type="range" min={0} max={p.steps.length - 1} value={at} aria-label={mt("media.step")} aria-valuetext={name}
          onInput={(e) => p.choose(choiceAt(p.steps, e.currentTarget.valueAsNumber))} onChange={(e) => p.done?.(choiceAt(p.steps, e.currentTarget.valueAsNumber))} />
      )}
      <b style={{ minWidth: `${stepName(p.axis, p.steps.at(-1)!).length + 1}ch` }}>{name}</b>
    </span>
  );
}
