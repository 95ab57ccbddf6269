import { useEffect, useState } from "preact/hooks";
import type { Detail, Located } from "../../api.gen";
import { st } from "../../i18n/slicing";
import { hasCause } from "../../lib/causes";
import { get } from "../../lib/http";
import { baseName } from "../../media/data";
import { Said } from "../../parts/said";

/**
 * Finds the best checkpoint of a finished run. It returns null if none can be identified, and a
 * problem if the user must select a training.
 */
export function useBest(run: Detail): Located | null {
  const [best, set] = useState<Located | null>(null);
  const ready = ["completed", "failed", "cancelled"].includes(run.status) && run.attempt > 0 && !run.files_deleted;
  useEffect(() => {
    if (!ready) return;
    const stop = new AbortController();
    // The Files tab reports why files are unavailable.
    get<Located>(`/api/locate?source=${run.id}:best&optional=1`, stop.signal).then((found) => {
      const hasSeveral = hasCause(found.problem?.codes?.detail, "several_best");
      set(hasSeveral || !found.problem ? { ...found, experiment: run.id } : null);
    }, () => {});
    return () => stop.abort();
  }, [run.id, ready, run.attempt, run.result?.ranking.metric, run.result?.ranking.goal]);
  return ready && best?.experiment === run.id ? best : null;
}

/** A button that downloads the best checkpoint, with the reason for the choice. */
export function BestCheckpoint({ best }: { best: Located }) {
  if (best.problem) {
    return <p class="best-checkpoint muted"><span>{st("best.several")} <code>cvlab get</code> · <Said of={best.problem} field="hint" /></span></p>;
  }
  return (
    <p class="best-checkpoint">
      <a class="button" href={best.url} download>{st(best.guessed ? "best.download.guess" : "best.download")}</a>
      <span class="muted"><code title={best.path}>{baseName(best.path)}</code> <Said of={best} field="reason" /></span>
    </p>
  );
}

/** Marks the row of a file or folder if it is the best checkpoint. */
export function BestMark({ best, path }: { best: Located | null; path: string }) {
  return best?.path === path.replace(/\/$/, "") ? <span class="tag">{st(best.guessed ? "best.mark.guess" : "best.mark")}</span> : null;
}
