import type { JSX } from "preact";
import { exactly, when } from "../lib/format";

/** Time shows a point in time to the minute. Its tooltip has the date, the seconds and the time zone. */
export function Time({ at }: { at: string }): JSX.Element {
  return <time dateTime={at} title={exactly(at)}>{when(at)}</time>;
}
