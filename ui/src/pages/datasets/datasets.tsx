import "../../base";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { DatasetsAnswer, EnvironmentSnapshot, TreeHolder } from "../../api.gen";
import { Head } from "../../app/frame";
import { dt } from "../../i18n/datasets";
import { t } from "../../i18n/i18n";
import { bytes, number, when } from "../../lib/format";
import { place, setQuery } from "../../lib/router";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Command } from "../../parts/copy";
import { Empty } from "../../parts/empty";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Card } from "./card";
import { changes } from "./changes";
import { SourceForm } from "./forms";
import { Holders } from "./holders";
import { Scans } from "./scans";

/** The polling interval in milliseconds. The progress of a copy changes without an event. */
const pace = 1500;

const fold = (text: string): string => text.normalize().toLowerCase();

/** Reports whether each word of a filter occurs in one of the texts or in a holder's name. */
function matches(filter: string, texts: string[], holders: readonly TreeHolder[] | null | undefined): boolean {
  const all = fold([...texts, ...(holders ?? []).map((h) => h.node)].join("\n"));
  return fold(filter).split(/\s+/).every((word) => all.includes(word));
}

/** Shows which machine has which dataset and environment. */
export default function Datasets(): JSX.Element {
  const { answer, error } = useRead<DatasetsAnswer>("/api/datasets", pace, [changes.value]);
  const [adding, setAdding] = useState(false);
  const filter = place.value.searchParams.get("find") ?? "";
  const mayWrite = !!me.value && me.value.role !== "viewer";
  const machines = answer?.machines ?? [];
  const all = answer?.datasets ?? [];
  const datasets = all.filter((d) => matches(filter, [`${d.owner}/${d.name}`, d.path], d.versions?.[0]?.holders));
  const environments = (answer?.environments ?? []).filter((e) => matches(filter, [e.owner, e.path, e.tree], e.holders));
  return (
    <>
      <Head title={t("nav.datasets")} help="datasets">
        <a class="button" href="/storage">{t("storage")}</a>
        {mayWrite && answer && <Act class="main" run={() => setAdding(true)}>{dt("add")}</Act>}
      </Head>
      <div class="body settings datasets">
        {!answer ? (error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : <div class="loading"><Skeleton height={140} /><Skeleton height={140} /></div>) : (
          <>
            {(filter || all.length + environments.length > 0) && (
              <input type="search" data-begin aria-label={dt("find")} placeholder={dt("find")} value={filter} onInput={(e) => setQuery({ find: e.currentTarget.value })} />
            )}
            <Scans />
            {all.length === 0 && <section class="box"><Empty title={dt("none")}><p>{dt("none.what")}</p><Command text="cvlab dataset add NAME DIR" /></Empty></section>}
            {all.length > 0 && datasets.length + environments.length === 0 && <p class="muted">{dt("unmatched")}</p>}
            {datasets.map((d) => <Card key={`${d.owner}/${d.name}`} dataset={d} machines={machines} mayWrite={mayWrite} />)}
            {environments.length > 0 && <Environments list={environments} />}
          </>
        )}
      </div>
      {adding && <SourceForm machines={machines} close={() => setAdding(false)} />}
    </>
  );
}

function Environments({ list }: { list: readonly EnvironmentSnapshot[] }): JSX.Element {
  return (
    <section class="box" id="environments">
      <h2>{dt("environments")}</h2>
      <p class="muted small">{dt("environments.what")}</p>
      {list.map((e) => (
        <article key={e.tree}>
          <p><code>{e.path}</code> <span class="muted">· {e.owner} · {dt("contents", { n: number(e.files), size: bytes(e.bytes) })} · {when(e.created_at)}</span></p>
          <Holders list={e.holders} size={e.bytes} />
        </article>
      ))}
    </section>
  );
}
