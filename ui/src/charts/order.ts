/** One chart: a metric, or the training and validation series of one. */
export interface Panel {
  keys: readonly string[];
}

/** Charts that are shown together. The first section has no name and is always open; the others are folds. */
export interface Section {
  name: string;
  panels: readonly Panel[];
}

/** Whether a metric says how a run was driven, not what came of it. */
export function driven(metric: string): boolean {
  return /^(.*[/:._-])?(lr|learning_rate|epoch|step|time|momentum)$/i.test(metric);
}

const splits = /(^|[/:._ -])(train|training|val|valid|validation|eval|dev|test)($|[/:._ -])/i;

/** The name of a metric without the data that it was measured on: "val/loss" and "loss_train" give "loss". */
const base = (key: string) => key.replace(splits, (_, before: string, __: string, after: string) => (before && after ? before : "")).toLowerCase() || key;

/** Held-out data first, then what names no data, then training. */
function splitRank(key: string): number {
  const split = splits.exec(key)?.[2]?.toLowerCase();
  return !split ? 2 : split.startsWith("train") ? 3 : split === "test" ? 1 : 0;
}

/** With so many charts or fewer, nothing is folded. */
const few = 6;
const collator = new Intl.Collator("en", { numeric: true });

/**
 * Orders metrics: the pinned ones, the goal, what was validated, the rest, and last how the run was driven. Families such as per_class/… go into folds.
 * Series of one metric follow each other, and share a chart where `together` says so.
 */
export function arrange(keys: readonly string[], goal: string, pinned: readonly string[], together: (a: string, b: string) => boolean): Section[] {
  const rank = (key: string) => (pinned.includes(key) ? -2 : key === goal ? -1 : driven(key) ? 4 : splitRank(key));
  const metrics = [...Map.groupBy(keys.toSorted((a, b) => rank(a) - rank(b) || collator.compare(a, b)), base)];
  const sizes = Map.groupBy(metrics, ([name]) => family(name));
  const sections = new Map<string, Panel[]>([["", []]]);
  for (const [name, series] of metrics) {
    const of = family(name);
    const folded = metrics.length > few && rank(series[0]!) >= 0 && name !== of && sizes.get(of)!.length >= (name.includes("/") ? 3 : few);
    if (folded && !sections.has(of)) sections.set(of, []);
    const shared = series.filter((key, i) => i === 0 || together(series[0]!, key));
    sections.get(folded ? of : "")!.push({ keys: shared }, ...series.filter((key) => !shared.includes(key)).map((key) => ({ keys: [key] })));
  }
  return [...sections].map(([name, panels]) => ({ name, panels }));
}

/** "per_class/acc_bike" is of the family "per_class", and "ap_bike" of "ap". */
const family = (name: string) => (name.includes("/") ? name.slice(0, name.lastIndexOf("/")) : name.split(/[_.-]/)[0]!);
