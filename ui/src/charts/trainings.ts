import type { Metrics, ResultRow } from "../api.gen";

/** A run, or one of its several trainings. */
export interface Subject {
  id: number;
  training?: number | undefined;
}

/** The series of a Subject, under their plain keys. */
export type Curves = Metrics & Pick<Subject, "training">;

/** Identifies the line or row of a run, such as 17, or of its second training, "17.2". */
export const keyOf = (of: Subject): number | string => (of.training ? `${of.id}.${of.training}` : of.id);

/** Returns the IDs of the runs, each once. */
export const runIDs = (list: readonly Subject[]): number[] => [...new Set(list.map((r) => r.id))];

/** Replaces each run that has several trainings by them. */
export const trainingsOf = (rows: readonly ResultRow[]): ResultRow[] => rows.flatMap((e) => e.trainings ?? e);

/** Returns each run, followed by its trainings. */
export const unfolded = (rows: readonly ResultRow[]): ResultRow[] => rows.flatMap((e) => [e, ...(e.trainings ?? [])]);

/** Moves the series of each training into an entry of their own. Notes stay with the run. */
export function byTraining(runs: readonly Metrics[]): Curves[] {
  return runs.flatMap((m) => {
    const groups = Map.groupBy(m.series ?? [], (s) => s.training ?? 0);
    const trainings = [...groups].filter(([training]) => training > 0).map(([training, list]): Curves => ({
      experiment: m.experiment, attempt: m.attempt, training,
      series: list.map((s) => ({ ...s, key: s.key.replace(`#${training}/`, "") })),
    }));
    return [...trainings, { ...m, series: groups.get(0) ?? [] }];
  });
}

export function curvesOf(all: readonly Curves[] | null | undefined, of: Subject): Curves | undefined {
  return all?.find((m) => m.experiment === of.id && m.training === of.training);
}
