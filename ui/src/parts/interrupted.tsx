import type { JSX } from "preact";
import { rt } from "../i18n/results";

/** Marks a run whose result comes from several attempts, or with `n`, a mean over such runs. */
export function InterruptedMark({ n }: { n?: number }): JSX.Element | null {
  if (n === 0) return null;
  return <span class="warn small interrupted" title={rt("interrupted.what")}>{n ? rt("interrupted.count", { n }) : rt("interrupted.mark")}</span>;
}
