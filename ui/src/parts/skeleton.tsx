import type { JSX } from "preact";
import { t } from "../i18n/i18n";

/**
 * Skeleton stands in for content that is loading: lines of text, or one block of a given height in
 * pixels. It appears after a short delay, so that a fast response causes no flicker.
 */
export function Skeleton({ rows = 3, height }: { rows?: number; height?: number }): JSX.Element {
  return (
    <div class="skeleton" role="img" aria-busy="true" aria-label={t("loading")}>
      {height ? <i style={{ height: `${height}px` }} /> : Array.from({ length: rows }, (_, i) => <i key={i} />)}
    </div>
  );
}
