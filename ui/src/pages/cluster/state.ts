import type { Device, GPU } from "../../api.gen";
import { free, open } from "../../parts/gpus";

/** The availability states of a GPU, in the order of the summary. */
export const kinds = ["free", "busy", "kept", "outside", "off"] as const;
export type Kind = (typeof kinds)[number];

export function kindOf(d: Device, g: GPU): Kind {
  if (d.state !== "active") return "off";
  if (g.experiment !== null) return "busy";
  if (g.processes?.length) return "outside";
  if (g.state === "kept" && open(d)) return "kept";
  return free(d, g) ? "free" : "off";
}

/** The users of a GPU, whether through the queue or outside it. */
export function usersOf(g: GPU): string[] {
  return [...new Set((g.holders?.length ? g.holders : g.processes ?? []).map((x) => x.user).filter(Boolean))];
}

/** Whether one experiment holds both GPUs exclusively. */
export function together(a: GPU | undefined, b: GPU): boolean {
  return !!a && a.experiment !== null && a.experiment === b.experiment && (a.holders?.length ?? 0) < 2 && (b.holders?.length ?? 0) < 2;
}
