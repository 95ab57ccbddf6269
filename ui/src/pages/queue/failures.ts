import { useEffect, useMemo, useRef } from "preact/hooks";
import type { Experiment } from "../../api.gen";
import { kept } from "../../lib/keep";
import { since } from "./rows";

/** When the newest failure ended that somebody at this browser has seen in the list of failures, in milliseconds since 1970. */
const seenFailures = kept("queue-failures-seen", 0);

const failedAt = (e: Experiment) => (e.status === "failed" ? since(e) : 0);

/** Tells which failures are new since the list of them was last looked at. While it is, those that it began with stay marked. */
export function useNewFailures(all: ReadonlyMap<number, Experiment>, looking: boolean): (e: Experiment) => boolean {
  const seen = useRef(seenFailures.value);
  if (!looking) seen.current = seenFailures.value;
  useEffect(() => {
    if (!seenFailures.value) seenFailures.value = Date.now(); // who comes for the first time has missed nothing
    if (!looking) return;
    let newest = 0;
    for (const e of all.values()) newest = Math.max(newest, failedAt(e));
    if (newest > seenFailures.value) seenFailures.value = newest;
  }, [all, looking]);
  const from = seen.current;
  return useMemo(() => (e) => from > 0 && failedAt(e) > from, [from]);
}
