/** One chart: a metric, or the training and validation series of one. */
export interface Panel {
  keys: readonly string[];
}

/**
 * A group of charts. The first section has no name and is always open; the others are collapsible.
 */
export interface Section {
  name: string;
  panels: readonly Panel[];
}

/** Whether a metric is a training parameter or counter rather than a result. */
export function driven(metric: string): boolean {
  return /^(.*[/:._-])?(lr|learning_rate|epoch|step|time|momentum)$/i.test(metric);
}

const splits = /(^|[/:._ -])(train|training|val|valid|validation|eval|dev|test)($|[/:._ -])/i;

/** The name of a metric without its data split: "val/loss" and "loss_train" both become "loss". */
const base = (key: string) => key.replace(splits, (_, before: string, __: string, after: string) => (before && after ? before : "")).toLowerCase() || key;

/** Sorts held-out splits first, then metrics without a split, then training. */
function splitRank(key: string): number {
  const split = splits.exec(key)?.[2]?.toLowerCase();
  return !split ? 2 : split.startsWith("train") ? 3 : split === "test" ? 1 : 0;
}

/** With this many charts or fewer, no section is collapsed. */
const few = 6;
const collator = new Intl.Collator("en", { numeric: true });

/**
 * Orders metrics: pinned ones, the goal, validation metrics, the rest, and finally training
 * parameters. Families such as per_class/… go into collapsible sections. Series of one metric are
 * adjacent, and share a chart if `together` returns true.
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

/** The family of "per_class/acc_bike" is "per_class", and that of "ap_bike" is "ap". */
const family = (name: string) => (name.includes("/") ? name.slice(0, name.lastIndexOf("/")) : name.split(/[_.-]/)[0]!);
