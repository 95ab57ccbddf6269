import { useEffect, useState } from "preact/hooks";
import type { Device, GPU, History, Kept } from "../../api.gen";
import { t, type Text } from "../../i18n/i18n";
import { bytes, duration, number, percent } from "../../lib/format";
import { get } from "../../lib/http";
import { experiments, usage } from "../../live/live";
import { Copy } from "../../parts/copy";
import { Dialog } from "../../parts/dialog";
import { keptFor } from "../../parts/forecast";
import { Icon } from "../../parts/icon";
import { free, model, named, open, outsiders } from "../../parts/gpus";
import { Bar, Spark } from "../../parts/spark";
import { Run } from "./run";

/** A card that does not say a value has none; it does not have 0. So do all of a machine that is not heard. */
const known = (g: GPU) => !["lost", "unknown", "away"].includes(g.state);
/** Returns a GPU without the last readings of its machine, unless they are current. */
const current = (d: Device, g: GPU): GPU => (d.state === "active" ? g : { ...g, state: "away", utilization: 0, memory_used: 0, temperature: 0, power: 0, processes: [], outside: null });
const heat = (g: GPU) => (known(g) && g.temperature ? `${number(g.temperature)} °C` : t("cluster.na"));
const power = (g: GPU) => (known(g) && g.power ? `${number(g.power)} W` : t("cluster.na"));
const used = (g: GPU) => (known(g) ? percent(g.utilization / 100) : t("cluster.na"));
const gib = (n: number) => number(n / 2 ** 30, n < 100 * 2 ** 30 ? 1 : 0);
const memory = (g: GPU) => (g.memory_total ? `${known(g) ? gib(g.memory_used) : "–"} / ${number(g.memory_total / 2 ** 30)} GiB${g.shared_memory ? ` ${t("cluster.shared")}` : ""}` : t("cluster.na"));
const states: Record<string, Text> = { bad: "cluster.bad", lost: "cluster.lost", suspect: "cluster.suspect", divided: "cluster.divided", excluded: "gpu.excluded" };
const state = (g: GPU) => (states[g.state] ? t(states[g.state]!) : g.state);

/** For whom a GPU is kept. Beside the experiment that still holds it there is room only for a name. */
function KeptFor({ of: k, held }: { of: Kept; held: boolean }) {
  if (!k.experiment) return <span class="warn kept clip" title={keptFor(k)}>{keptFor(k)}</span>;
  return <a class="warn kept clip name" href={`/runs/${k.experiment}`} title={keptFor(k)}>{held ? t("cluster.then", { user: k.user, id: k.experiment }) : keptFor(k)}</a>;
}

/** Names the users who work outside the queue on a GPU that a run holds. */
function Beside({ gpu }: { gpu: GPU }) {
  const users = outsiders({ ...gpu, outside: null });
  return users.length ? <span class="warn badge"><Icon name="warning" size={13} />{users.join(", ")}{guess(gpu)} · {t("cluster.outside")}</span> : null;
}

/** Labels the owners of outside work if the driver does not say who computes. */
function guess(gpu: GPU): string {
  return gpu.outside?.guessed ? ` (${t("cluster.outside.guessed")})` : "";
}

/** Who has a card: an experiment with its owner, processes of others, or nobody. */
function Holder({ device: d, gpu: g }: { device: Device; gpu: GPU }) {
  const kept = g.kept && <KeptFor of={g.kept} held={g.experiment !== null} />;
  if (g.holders && g.holders.length > 1) {
    return <>{g.holders.map((h) => <span key={h.experiment} class="clip">{h.user} <a class="name" href={`/runs/${h.experiment}`}>#{h.experiment}</a> <span class="muted">{bytes(h.share)}</span></span>)}<Beside gpu={g} />{kept}</>;
  }
  if (g.experiment !== null) {
    const count = experiments.value.get(g.experiment)?.gpus?.length ?? 1;
    return (
      <Run device={d} id={g.experiment} user={g.holders?.[0]?.user}>
        {count > 1 && <span class="tag">{t("cluster.gpus", { n: count })}</span>}
        <Beside gpu={g} />
        {kept}
      </Run>
    );
  }
  const others = g.processes?.filter((p) => !p.harmless) ?? [];
  if (others.length) {
    const one = others[0]!;
    return <><span class="warn badge"><Icon name="warning" size={13} />{t("cluster.outside")}</span><span class="clip">{one.user}{guess(g)} · {t("cluster.process", { name: one.name, pid: one.pid })}{others.length > 1 && ` +${others.length - 1}`}</span></>;
  }
  if (g.outside) {
    return <><span class="warn badge"><Icon name="warning" size={13} />{t("cluster.outside")}</span><span class="clip">{outsiders(g).join(", ")}{guess(g)} · {t("cluster.outside.left", { time: duration(g.outside.free_in_s, 1) })}</span></>;
  }
  if (kept && open(d) && !states[g.state]) return kept;
  if (free(d, g)) return <span class="good">{t("cluster.free")}</span>;
  if (d.state !== "active") return <span class="muted">{t("cluster.tile.away")}</span>;
  return <span class="muted">{g.state === "lost" && open(d) ? state(g) : known(g) ? (open(d) ? state(g) : t("cluster.kept")) : t("cluster.na")}</span>;
}

interface CardProps {
  device: Device;
  gpu: GPU;
  /** The first GPU of the list that the same experiment holds: only that line tells of the experiment. */
  first: GPU;
  /** Whether the line above has the same experiment. */
  continues: boolean;
  show: () => void;
}

/** One card in one line. */
export function Card({ device: d, gpu, first, continues, show }: CardProps) {
  const g = current(d, gpu);
  const isFree = free(d, g);
  const past = (known(g) && usage.value.get(g.uuid)) || [];
  return (
    <li class={`gpu ${isFree ? "idle" : ""} ${continues ? "continues" : ""}`} data-gpu={named(d, g)}>
      <span class="index">{g.index}</span>
      <Spark values={past} most={100} points={Math.max(past.length, 20)} label={`${t("cluster.use")} ${used(g)}`} />
      <span class="number use">{used(g)}</span>
      <span class="memory"><Bar share={g.memory_total && known(g) ? g.memory_used / g.memory_total : 0} /><span>{memory(g)}</span></span>
      <span class={`number heat ${g.temperature >= 83 ? "warn" : ""}`}>{heat(g)}</span>
      <span class="number power">{power(g)}</span>
      <span class="holder">
        {first === gpu ? <Holder device={d} gpu={g} /> : (
          <>
            <span class={continues ? "unseen" : "muted"}>{t("cluster.same", { index: first.index })}</span>
            <Beside gpu={g} />
            {g.kept && keptFor(g.kept) !== (first.kept && keptFor(first.kept)) && <KeptFor of={g.kept} held />}
          </>
        )}
      </span>
      <span class="acts row">
        {isFree && <a class="button small" href={`/execute?device=${encodeURIComponent(named(d, g))}`}>{t("cluster.here")}</a>}
        <button type="button" class="bare" aria-label={t("cluster.details", { gpu: named(d, g) })} title={t("cluster.details", { gpu: named(d, g) })} onClick={show}><Icon name="more" /></button>
      </span>
    </li>
  );
}

type Values = Array<number | null> | null;

/** Everything about one card, with its last hour or day. */
export function CardDetails({ device: d, gpu, close }: { device: Device; gpu: GPU; close: () => void }) {
  const g = current(d, gpu);
  const [hours, choose] = useState(1);
  const [past, set] = useState<History["gpus"]>(null);
  useEffect(() => {
    if (d.state !== "active") return; // its history is on the machine itself
    const stop = new AbortController();
    const load = () => get<History>(`/api/devices/${encodeURIComponent(d.id)}/history?hours=${hours}`, stop.signal).then((h) => set(h.gpus), () => {});
    void load();
    const timer = setInterval(load, 15_000);
    return () => {
      stop.abort();
      clearInterval(timer);
    };
  }, [d.id, d.state, hours]);
  const mine = past?.find((x) => x.uuid === g.uuid);
  const line = (text: Text, values: Values, most: number, show: (n: number) => string, present: number) => {
    const numbers = (values ?? []).map((v) => (typeof v === "number" ? v : null));
    const peak = Math.max(present, ...numbers.map((v) => v ?? 0));
    const words = t("cluster.now", { value: known(g) ? show(present) : t("cluster.na"), most: show(peak) });
    return (
      <div class="history">
        <div class="row"><h2>{t(text)}</h2><span class="muted small">{words}</span></div>
        <Spark values={numbers} most={most || peak} points={Math.max(numbers.length, 2)} label={`${t(text)}: ${words}`} />
      </div>
    );
  };
  return (
    <Dialog kind="side" title={`${named(d, g)} · ${model(g.name)}`} close={close}>
      <dl class="traits">
        <dt>{t("cluster.holder")}</dt><dd class="row"><Holder device={d} gpu={g} /></dd>
        {g.capability && <><dt>{t("cluster.capability")}</dt><dd>{g.capability}</dd></>}
        <dt>{t("cluster.uuid")}</dt><dd class="row"><code>{g.uuid}</code><Copy text={g.uuid} /></dd>
      </dl>
      {mine ? (
        <div class="tabs">{[1, 24].map((h) => <button key={h} type="button" aria-pressed={hours === h} onClick={() => choose(h)}>{t(h === 1 ? "cluster.hour" : "cluster.day")}</button>)}</div>
      ) : <p class="muted small">{t("cluster.minute")}</p>}
      {line("cluster.use", mine?.utilization ?? [...(usage.value.get(g.uuid) ?? [])], 100, (n) => percent(n / 100), g.utilization)}
      {mine && line("memory", mine.memory_used, g.memory_total, bytes, g.memory_used)}
      {mine && line("temperature", mine.temperature, 100, (n) => `${number(n)} °C`, g.temperature)}
      {mine && line("power", mine.power, 0, (n) => `${number(n)} W`, g.power)}
      {!!g.processes?.length && (
        <section>
          <h2>{t("cluster.processes")}</h2>
          <ul>{g.processes.map((p) => <li key={p.pid} class="row"><span>{p.user}</span><code>{p.pid} {p.name}</code><span class="muted">{bytes(p.memory)}</span></li>)}</ul>
        </section>
      )}
    </Dialog>
  );
}
