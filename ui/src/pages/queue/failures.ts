import { useEffect, useMemo, useRef } from "preact/hooks";
import type { Experiment } from "../../api.gen";
import { kept } from "../../lib/keep";
import { since } from "./rows";

/**
 * The end time of the newest failure seen in this browser's list of failures, in Unix milliseconds.
 */
const seenFailures = kept("queue-failures-seen", 0);

const failedAt = (e: Experiment) => (e.status === "failed" ? since(e) : 0);

/**
 * Returns a predicate for failures that are new since the list of failures was last viewed. While
 * that list is open, the initially new ones stay marked.
 */
export function useNewFailures(all: ReadonlyMap<number, Experiment>, looking: boolean): (e: Experiment) => boolean {
  const seen = useRef(seenFailures.value);
  if (!looking) seen.current = seenFailures.value;
  useEffect(() => {
    if (!seenFailures.value) seenFailures.value = Date.now(); // nothing is new on the first visit
    if (!looking) return;
    let newest = 0;
    for (const e of all.values()) newest = Math.max(newest, failedAt(e));
    if (newest > seenFailures.value) seenFailures.value = newest;
  }, [all, looking]);
  const from = seen.current;
  return useMemo(() => (e) => from > 0 && failedAt(e) > from, [from]);
}
