import { arrange, driven } from "../../charts/order";

/** The metrics in chart order. */
export function byImportance(names: readonly string[], goal: string): string[] {
  return arrange(names, goal, [], () => true).flatMap((s) => s.panels.flatMap((p) => p.keys));
}

/**
 * The metrics of a run's main charts, excluding training parameters. The second chart is a loss, if
 * there is one.
 */
export function mainCharts(names: readonly string[], goal: string): (readonly string[])[] {
  const sections = arrange(names, goal, [], () => true).map((s) => s.panels.map((p) => p.keys).filter(([key]) => key === goal || !driven(key!)));
  const all = sections.find((panels) => panels.length > 0) ?? [];
  const loss = all.findIndex(([key]) => /loss/i.test(key!));
  if (loss > 1) all.splice(1, 0, ...all.splice(loss, 1));
  return all;
}
