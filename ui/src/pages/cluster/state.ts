import type { Device, GPU } from "../../api.gen";
import { outsiders } from "../../parts/gpus";

/** The users of a GPU, whether through the queue or outside it. */
export function usersOf(g: GPU): string[] {
  const holders = (g.holders ?? []).map((h) => h.user);
  return [...new Set([...holders, ...outsiders(holders.length ? { ...g, outside: null } : g)].filter(Boolean))];
}

/** Whether one experiment holds both GPUs exclusively. */
export function together(a: GPU | undefined, b: GPU): boolean {
  return !!a && a.experiment !== null && a.experiment === b.experiment && (a.holders?.length ?? 0) < 2 && (b.holders?.length ?? 0) < 2;
}

/** The runs on a machine that hold none of its GPUs. */
export function cpuRuns(d: Device): number[] {
  const holders = (d.gpus ?? []).flatMap((g) => g.holders ?? []);
  return (d.running ?? []).filter((id) => !holders.some((h) => h.experiment === id));
}
