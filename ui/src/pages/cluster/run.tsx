import type { ComponentChildren } from "preact";
import type { Device } from "../../api.gen";
import { said, t } from "../../i18n/i18n";
import { percent } from "../../lib/format";
import { shownName } from "../../lib/label";
import { experiments } from "../../live/live";
import { Badge, stalled } from "../../parts/badge";
import { Left } from "../../parts/estimate";
import { Bar } from "../../parts/spark";

/** A run on a machine, with its owner and progress. The children follow its name. */
export function Run({ device: d, id, user, children }: { device: Device; id: number; user: string | undefined; children?: ComponentChildren }) {
  const e = experiments.value.get(id);
  return (
    <>
      <span class="person clip" title={user}>{user}</span>
      <span class="what">
        <a class="clip name" href={`/runs/${id}`}><span class="muted">#{id}</span> {e && shownName(e)}</a>
        {children}
      </span>
      <span class="far">{d.state !== "active" ? null : e && stalled(e) ? <Badge status="stalled" /> : e?.progress && <><Bar share={e.progress.fraction} high={2} /><span class="muted">{percent(e.progress.fraction)}</span></>}</span>
      <span class="time muted">{e?.pausing ? <span title={said(e.pausing, "reason")}>{t("cluster.pausing")}</span> : e && <Left of={e.expected_end} />}</span>
    </>
  );
}

/** A run without a GPU, in the columns of the GPUs' lines. */
export function CPURun({ device, id }: { device: Device; id: number }) {
  return (
    <li class="cpu-run">
      <span class="muted">{t("execute.cpu")}</span>
      <span class="holder"><Run device={device} id={id} user={experiments.value.get(id)?.user} /></span>
    </li>
  );
}
