import "../../base";
import type { JSX } from "preact";
import type { DiskOwner, MachineStorage, Storage as Report } from "../../api.gen";
import { Head } from "../../app/frame";
import { said, t } from "../../i18n/i18n";
import { st } from "../../i18n/storage";
import { bytes } from "../../lib/format";
import { place, setQuery } from "../../lib/router";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Empty } from "../../parts/empty";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Removal } from "./removal";
import { Risk } from "./risk";

/** The polling interval in milliseconds. */
const pace = 5000;

const kinds = ["run_files", "copies", "datasets", "environments", "other", "free"] as const;

/** Shows what fills each machine's disk, and what would be lost with it. */
export default function Storage(): JSX.Element {
  const { answer, error, again } = useRead<Report>("/api/storage", pace);
  const admin = me.value?.role === "admin";
  const leaving = answer?.machines?.find((m) => m.node_id === place.value.searchParams.get("remove"));
  return (
    <>
      <Head title={t("storage")} help="storage" />
      <div class="body settings storage">
        {!answer && (error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : <Skeleton height={140} />)}
        {answer?.machines?.map((m) => <Machine key={m.node_id} machine={m} admin={admin} />)}
        <Owners title={st("users")} list={answer?.users} />
        <Owners title={st("projects")} list={answer?.projects} />
      </div>
      {leaving && admin && <Removal machine={leaving} close={() => (setQuery({ remove: "" }), again())} />}
    </>
  );
}

function Machine({ machine: m, admin }: { machine: MachineStorage; admin: boolean }): JSX.Element {
  const { disk } = m;
  return (
    <section class="box" data-node={m.node}>
      <header>
        <h2 class="clip" title={m.node}>{m.node}</h2>
        {disk ? <span class="muted">{bytes(disk.total)}</span> : <span class="tag">{st("offline")}</span>}
        <span class="space" />
        {admin && <button type="button" class="bare" onClick={() => setQuery({ remove: m.node_id })}>{t("cluster.remove")}</button>}
      </header>
      {disk && (
        <>
          <div class="disk" aria-hidden="true">{kinds.map((k) => <i key={k} data-kind={k} style={{ flex: `${disk[k]} 0 0` }} />)}</div>
          <dl class="figures">{kinds.map((k) => <div key={k}><dt><i data-kind={k} />{st(k)}</dt><dd>{bytes(disk[k])}</dd></div>)}</dl>
          {disk.state !== "ok" && <p class="bad">{st("short", { advice: said(m, "advice") })}</p>}
          {disk.state === "ok" && m.advice && <p class="bad">{said(m, "advice")}</p>}
        </>
      )}
      <Risk of={m.at_risk} />
      {m.uncopied && <p class="at-risk">{said(m, "uncopied")}</p>}
    </section>
  );
}

function Owners({ title, list }: { title: string; list: readonly DiskOwner[] | null | undefined }): JSX.Element | null {
  if (!list?.length) return null;
  return (
    <section class="box">
      <h2>{title}</h2>
      <dl class="figures">{list.map((o) => <div key={o.name} class="clip"><dt class="clip" title={o.name}>{o.name}</dt><dd>{bytes(o.bytes)}</dd></div>)}</dl>
    </section>
  );
}
