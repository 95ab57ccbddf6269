import type { MediaSeries } from "../api.gen";

/** The series that shows best how a training goes: the one with steps that was written to last, else any picture. */
export function newestSeries(all: readonly MediaSeries[] | null | undefined, kinds: readonly string[] = ["image"]): MediaSeries | undefined {
  const written = (s: MediaSeries) => Date.parse(s.newest.modified_at);
  return (all ?? []).filter((s) => kinds.includes(s.kind)).sort((a, b) => Number(!a.axis) - Number(!b.axis) || written(b) - written(a))[0];
}
