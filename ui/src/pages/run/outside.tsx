import type { JSX } from "preact";
import type { RunFiles } from "../../api.gen";
import { st } from "../../i18n/slicing";

/** The files that a run has left on its machines. */
export function Outside({ of, look }: { of: Pick<RunFiles, "outside" | "outside_guessed">; look: string }): JSX.Element {
  return (
    <>
      {!!of.outside?.length && <p class={look}>{st("outside")} <code>{of.outside.join(", ")}</code></p>}
      {!!of.outside_guessed?.length && <p class={look}>{st("outside.guessed")} <code>{of.outside_guessed.join(", ")}</code></p>}
    </>
  );
}
