import type { JSX } from "preact";
import type { AtRisk } from "../../api.gen";
import { said } from "../../i18n/i18n";
import { st } from "../../i18n/storage";
import { bytes, number } from "../../lib/format";

/** Lists what only one machine has. */
export function Risk({ of }: { of: AtRisk }): JSX.Element {
  const counting = of.unchecked > 0 && <p class="muted">{st("unchecked", { n: number(of.unchecked) })}</p>;
  if (!of.summary) return counting || <p class="muted">{st("safe")}</p>;
  const more = (of.experiments?.length ?? 0) - (of.largest?.length ?? 0);
  return (
    <>
      <p class="warn">{st("risk", { what: said(of, "summary") })}</p>
      {of.no_room && <p>{st("no_room")}</p>}
      <ul class="findings at-risk" tabIndex={0}>
        {of.trees?.map((x, i) => (
          <li key={i}>{st(x.kind === "dataset" ? "dataset" : "environment")} {x.name} <span class="muted">· {x.user} · {bytes(x.bytes)}{x.original && ` · ${st("original")}`}</span></li>
        ))}
        {of.largest?.map((x) => <li key={x.id}><a href={`/runs/${x.id}`}>#{x.id} {x.name}</a> <span class="muted">· {x.user} · {x.project} · {bytes(x.bytes)}</span></li>)}
        {more > 0 && <li class="muted">{st("more", { n: number(more) })}</li>}
      </ul>
      {counting}
    </>
  );
}
