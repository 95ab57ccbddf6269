import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { Timeline } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { order } from "../../live/live";
import { useRead } from "../../live/read";
import { clock } from "../../parts/forecast";

const starts = signal<ReadonlyMap<number, string>>(new Map());

/**
 * The expected start of a pending experiment, as a prefix for its wait reason, or "" if it is
 * beyond the timeline.
 */
export function startOf(id: number): string {
  const at = starts.value.get(id);
  return at ? `${t("forecast.about", { time: clock(at, false) })} · ` : "";
}

/** Polls the forecasts of all rows with a single request while it is mounted. */
export function Starts(): null {
  const timeline = useRead<Timeline>("/api/timeline", 15_000, [order.value.slice(0, 50).join()]).answer;
  useEffect(() => {
    starts.value = new Map(timeline?.gpus?.flatMap((g) => g.spans ?? []).filter((s) => !s.running).map((s) => [s.experiment, s.from]));
    return () => void (starts.value = new Map());
  }, [timeline]);
  return null;
}
