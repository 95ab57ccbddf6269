import type { MediaSeries } from "../api.gen";
import { t } from "../i18n/i18n";
import { useMedia } from "./data";
import { Picture } from "./file";

/** The series that shows best how a training goes: the one with steps that was written to last, else any picture. */
export function newestSeries(all: readonly MediaSeries[] | null | undefined, kinds: readonly string[] = ["image"]): MediaSeries | undefined {
  const written = (s: MediaSeries) => Date.parse(s.newest.modified_at);
  return (all ?? []).filter((s) => kinds.includes(s.kind)).sort((a, b) => Number(!a.axis) - Number(!b.axis) || written(b) - written(a))[0];
}

/** The newest picture of an experiment as a link to all of them; nothing when it has none. It fills the box that it is put in. */
export function NewestPicture({ id, size = 320 }: { id: number; size?: number }) {
  const series = newestSeries(useMedia({ id }).answer?.series);
  if (!series) return null;
  return <a class="newest" href={`/runs/${id}?tab=media`} aria-label={t("media.all.of", { id })}><Picture from={{ id }} file={series.newest} size={size} /></a>;
}
