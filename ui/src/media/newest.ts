import type { MediaSeries } from "../api.gen";

/**
 * The series that best shows training progress: the most recently written one with steps, or else
 * any image series.
 */
export function newestSeries(all: readonly MediaSeries[] | null | undefined, kinds: readonly string[] = ["image"]): MediaSeries | undefined {
  const written = (s: MediaSeries) => Date.parse(s.newest.modified_at);
  return (all ?? []).filter((s) => kinds.includes(s.kind)).sort((a, b) => Number(!a.axis) - Number(!b.axis) || written(b) - written(a))[0];
}
