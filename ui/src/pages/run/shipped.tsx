import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { CodeSnapshot } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { bytes } from "../../lib/format";
import { useRead } from "../../live/read";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";

const mostShown = 200;

/** The files that a run has shipped, for download. They are fetched only while they are shown. */
export function Shipped({ digest }: { digest: string }): JSX.Element {
  const [shown, show] = useState(false);
  return (
    <div class="comparison">
      <details data-part="shipped" onToggle={(e) => show(e.currentTarget.open)}>
        <summary><b>{rt("part.shipped")}</b></summary>
        {shown && <Files digest={digest} />}
      </details>
    </div>
  );
}

function Files({ digest }: { digest: string }): JSX.Element {
  const { answer, error } = useRead<CodeSnapshot>(`/api/code/${digest}`, 0);
  const [filter, setFilter] = useState("");
  if (!answer) return error ? <p role="alert"><Refusal error={error} silent={t("charts.silent")} /></p> : <Skeleton rows={2} />;
  const own = (answer.files ?? []).filter((f) => !f.link && !`/${f.path}`.includes("/.cvlab"));
  const files = own.filter((f) => f.path.toLowerCase().includes(filter.toLowerCase()));
  const address = (path: string): string => `/api/code/${digest}/files/${path.split("/").map(encodeURIComponent).join("/")}`;
  return (
    <>
      {own.length > 20 && <input type="search" aria-label={rt("part.shipped.filter")} placeholder={rt("part.shipped.filter")} value={filter} onInput={(e) => setFilter(e.currentTarget.value)} />}
      {files.slice(0, mostShown).map((f) => <p key={f.path}><a href={address(f.path)} download><code>{f.path}</code></a> <span class="muted">{bytes(f.size)}</span></p>)}
      {files.length > mostShown && <p class="muted">{t("others", { n: files.length - mostShown })}</p>}
    </>
  );
}
