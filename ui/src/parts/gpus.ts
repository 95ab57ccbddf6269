import type { Device, Experiment, GPU } from "../api.gen";

/** Bytes of a GPU that nobody uses; 0 where new work does not go. */
export function room(d: Device, g: GPU): number {
  return free(d, g) ? g.memory_total - g.memory_used : 0;
}

/** Whether an experiment could start on a GPU now. */
export function free(d: Device, g: GPU): boolean {
  return open(d) && g.experiment === null && !g.kept && !outsiders(g).length && ["idle", "free", "ok"].includes(g.state);
}

/** The owners of the processes that use a GPU outside the queue, or did a moment ago. */
export function outsiders(g: GPU): string[] {
  const running = (g.processes ?? []).filter((p) => !p.harmless).map((p) => p.user);
  return [...new Set([...running, ...(g.outside?.users ?? [])])];
}

/** Whether a machine takes new work. */
export function open(d: Device): boolean {
  return d.state === "active" && !d.draining && !d.no_exec;
}

/** The availability states of a GPU, in the order of the summary. */
export const kinds = ["free", "busy", "kept", "outside", "off"] as const;
export type Kind = (typeof kinds)[number];

/** Classifies a GPU. Every page counts with it, so that their numbers agree. */
export function kindOf(d: Device, g: GPU): Kind {
  if (d.state !== "active") return "off";
  if (g.experiment !== null) return "busy";
  if (outsiders(g).length) return "outside";
  if (g.state === "kept" && open(d)) return "kept";
  return free(d, g) ? "free" : "off";
}

/**
 * Returns the color of each user: the accent for the reader, and a hue for each of the others in the
 * order of the list.
 */
export function personColors(users: readonly string[], me: string | undefined): (user: string) => string {
  const others = [...new Set(users)].filter((user) => user !== me);
  return (user) => (user === me ? "var(--accent)" : `var(--person-${Math.max(0, others.indexOf(user)) % 6})`);
}

/** A GPU as people and configs call it: MACHINE:INDEX. */
export function named(d: Device, g: GPU): string {
  return `${d.name}:${g.index}`;
}

/** The GPUs of an experiment by name, such as "gpu-2:0, 1". */
export function places(e: Experiment, devices: readonly Device[] | null): string {
  const cards = devices?.find((d) => d.id === e.node_id)?.gpus ?? [];
  const indexes = (e.gpus ?? []).map((u) => cards.find((g) => g.uuid === u)?.index).filter((i) => i !== undefined);
  return e.node + (indexes.length ? `:${indexes.join(",")}` : "");
}

/** A model without what all of them have in their names. */
export function model(name: string): string {
  return name.replace(/^NVIDIA (GeForce )?/, "");
}
