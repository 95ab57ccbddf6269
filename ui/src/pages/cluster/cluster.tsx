import "../../base";
import type { ComponentType } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Device } from "../../api.gen";
import { Head } from "../../app/frame";
import { useKeys } from "../../lib/keys";
import { t } from "../../i18n/i18n";
import { kept } from "../../lib/keep";
import { narrow } from "../../lib/media";
import { track } from "../../pending";
import { place, setQuery } from "../../lib/router";
import { loadStyles } from "../../lib/styles";
import { useList } from "../../live/lists";
import { cluster, devices, experiments, remember } from "../../live/live";
import { Empty } from "../../parts/empty";
import { model, room } from "../../parts/gpus";
import { Icon } from "../../parts/icon";
import { Select } from "../../parts/select";
import { Skeleton } from "../../parts/skeleton";
import { wrong } from "../../parts/toast";
import { Card, CardDetails } from "./gpu";
import { Grid, type Shown } from "./grid";
import { HeartbeatReader } from "./heartbeat";
import { Machine } from "./machine";
import { CPURun } from "./run";
import { cpuRuns, together, usersOf } from "./state";
import { Summary } from "./summary";
import { SharedWarnings, sharedWarnings, type Shared } from "./warnings";

/** Whether the user has chosen the grid view, or null to decide by the size of the lab. */
const dense = kept<boolean | null>("cluster-dense", null);
/** With more GPUs than this, the detailed view takes more than three screens. */
const mostCards = 64;
const sizes = [8, 12, 20, 24, 40, 80];

/** The first steps shown after cvlab has just been installed. */
function FirstSteps() {
  return (
    <div class="firsts">
      <section><h2>{t("cluster.first.run")}</h2><p class="muted">{t("cluster.first.run.text")}</p><a class="button main" href="/execute?template=sample">{t("cluster.first.run.go")}</a></section>
      <section><h2>{t("cluster.first.add")}</h2><p class="muted">{t("cluster.first.add.text")}</p><a class="button" href="/add-machine">{t("add")}</a></section>
      <section><h2>{t("cluster.first.invite")}</h2><p class="muted">{t("cluster.first.invite.text")}</p><a class="button" href="/settings/users">{t("cluster.first.invite.go")}</a></section>
    </div>
  );
}

function filtered(all: readonly Device[], query: URLSearchParams): Shown[] {
  const whole = (d: Device): Shown => ({ d, gpus: d.gpus ?? [], runs: cpuRuns(d) });
  const machine = query.get("machine");
  if (machine) return all.filter((d) => d.name === machine).map(whole);
  const words = (query.get("find") ?? "").toLowerCase().split(/\s+/).filter(Boolean);
  const least = Number(query.get("free") ?? 0);
  if (!words.length && !least) return all.map(whole);
  const has = (parts: ReadonlyArray<string | undefined>) => {
    const text = parts.join(" ").toLowerCase();
    return words.every((w) => text.includes(w));
  };
  return all.map((d) => ({
    d,
    gpus: (d.gpus ?? []).filter((g) => {
      const e = experiments.value.get(g.experiment ?? 0);
      // A 24 GiB GPU never has all of it free.
      return has([d.name, model(g.name), e?.project, e?.name, e?.label, g.kept?.user, ...usersOf(g)]) && (!least || room(d, g) >= least * 2 ** 30 * 0.95);
    }),
    runs: cpuRuns(d).filter((id) => {
      const e = experiments.value.get(id);
      return !least && has([d.name, e?.project, e?.name, e?.label, e?.user]);
    }),
  })).filter(({ d, gpus, runs }) => gpus.length || runs.length || (!least && has([d.name])));
}

/**
 * Machines with one line per GPU and per run without one. They are always sorted by name, so that
 * nothing moves under the pointer when one is drained.
 */
function Cards({ machines, shared, show }: { machines: readonly Shown[]; shared: Shared; show: (uuid: string) => void }) {
  // Each machine stores its own history.
  const answering = machines.filter(({ d }) => d.state === "active" && d.gpus?.length).map(({ d }) => d.id).join();
  useEffect(() => void remember(answering.split(",").filter(Boolean)), [answering]);
  return (
    <div>
      <HeartbeatReader />
      {machines.some(({ gpus }) => gpus.length) && (
        <div class="gpu-heads" aria-hidden="true">
          <span class="use-head">{t("cluster.use")}</span><span>{t("memory")}</span><span class="heat">{t("cluster.heat")}</span><span class="power">{t("power")}</span><span class="holder-head">{t("cluster.holder")}</span>
        </div>
      )}
      {machines.map(({ d, gpus, runs }) => (
        <Machine key={d.id} device={d} shared={shared} node={cluster.value?.nodes?.find((n) => n.id === d.id)}>
          {gpus.map((g, i) => <Card key={g.uuid} device={d} gpu={g} continues={together(gpus[i - 1], g)} first={gpus.find((x) => together(x, g)) ?? g} show={() => show(g.uuid)} />)}
          {runs.map((id) => <CPURun key={id} device={d} id={id} />)}
        </Machine>
      ))}
    </div>
  );
}

/** The link back from a single machine. It takes the focus, since the tile that had it is gone. */
function Back() {
  const at = useRef<HTMLAnchorElement>(null);
  useLayoutEffect(() => at.current!.focus(), []);
  return <div class="filters"><a ref={at} class="button" href={place.value.pathname}>← {t("cluster.all")}</a></div>;
}

/** The folded section below the machines. Its code and styles are not part of the first load. */
function More({ open }: { open: boolean }) {
  const section = useRef<HTMLDetailsElement>(null);
  const [details, setDetails] = useState<{ default: ComponentType }>();
  useEffect(() => {
    if (!open) return;
    if (details) section.current!.scrollIntoView();
    else Promise.all([track("details", import("./details")), loadStyles("/pages.css")]).then(([module]) => setDetails(module), () => wrong(t("page.late")));
  }, [open, details]);
  return (
    <details ref={section} class="cluster-details" open={open} onToggle={(e) => setQuery({ details: e.currentTarget.open ? "1" : null })}>
      <summary>{t("cluster.more")}</summary>
      {details && <details.default />}
    </details>
  );
}

/** The cluster page: which GPUs are free, and who is using the rest. */
export default function Cluster() {
  const { counts } = useList("status=running");
  const [shown, show] = useState("");
  const query = place.value.searchParams;
  useKeys([{ keys: "/", text: "keys.filter", run: () => document.querySelector<HTMLInputElement>(".filters input")?.focus() }]);

  // The stream sends the cluster event after all machines. Wait for it, since machines rendered one
  // by one would shift the layout.
  const all = cluster.value && devices.value;
  const list = filtered(all ?? [], query);
  const shared = sharedWarnings(list.map(({ d }) => d));
  const one = query.has("machine");
  const grid = !one && (dense.value ?? list.reduce((n, x) => n + x.gpus.length, 0) > mostCards);
  const anyGPU = !!all?.some((d) => d.gpus?.length);
  const device = all?.find((d) => d.gpus?.some((g) => g.uuid === shown));
  const unused = counts !== null && Object.values(counts).every((n) => n === 0);
  const toList = (e: KeyboardEvent) => {
    if (e.isComposing || (e.key !== "Enter" && e.key !== "ArrowDown")) return;
    e.preventDefault();
    document.querySelector<HTMLElement>(".machine-grid a, .gpu a, .gpu button")?.focus();
  };

  return (
    <>
      <Head title={t("nav.cluster")} help="runs#gpus">
        <a class="button" href="/timeline">{t("timeline")}</a>
        <a class="button" href="/storage"><Icon name="dataset" size={14} /><span class={narrow.value ? "unseen" : ""}>{t("storage")}</span></a>
        <a class="button" href="/add-machine"><Icon name="add" size={14} /><span class={narrow.value ? "unseen" : ""}>{t("add")}</span></a>
      </Head>
      <div class="body">
        {all && anyGPU && <Summary devices={all} />}
        <SharedWarnings shared={shared} total={all?.length ?? 0} />
        {all && one && <Back />}
        {anyGPU && !one && (
          <div class="filters" role="search">
            <input type="search" aria-label={t("cluster.find")} placeholder={t("cluster.find")} value={query.get("find") ?? ""} onInput={(e) => setQuery({ find: e.currentTarget.value })} onKeyDown={toList} />
            <Select label={t("cluster.room")} value={query.get("free") ?? ""} onChange={(free) => setQuery({ free })}
              options={[["", t("cluster.room.any")], ...sizes.map((n) => [String(n), t("cluster.room.gib", { n })] as const)]} />
            <span class="tabs" role="group" aria-label={t("cluster.view")}>
              <button type="button" aria-pressed={!grid} onClick={() => (dense.value = false)}>{t("cluster.cards")}</button>
              <button type="button" aria-pressed={grid} onClick={() => (dense.value = true)}>{t("cluster.dense")}</button>
            </span>
          </div>
        )}
        {!all && <div class="loading"><Skeleton height={104} /><Skeleton height={180} /><Skeleton height={180} /></div>}
        {all && list.length === 0 && <Empty title={t("cluster.none")}><p class="muted">{t("cluster.none.hint")}</p><button type="button" onClick={() => setQuery({ find: null, free: null, machine: null })}>{t("clear")}</button></Empty>}
        {list.length > 0 && (grid ? <Grid machines={list} shared={shared} /> : <Cards machines={list} shared={shared} show={show} />)}
        {all && unused && <FirstSteps />}
        {all && <More open={query.has("details")} />}
      </div>
      {device && <CardDetails device={device} gpu={device.gpus!.find((g) => g.uuid === shown)!} close={() => show("")} />}
    </>
  );
}
