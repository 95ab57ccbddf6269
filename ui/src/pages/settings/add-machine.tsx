import "../../base";
import { useMemo, useState } from "preact/hooks";
import type { Added, ClusterStatus, Device, NewToken, TokensAnswer } from "../../api.gen";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { bytes, duration, now } from "../../lib/format";
import { get, Refused, send } from "../../lib/http";
import { change, reportFailure } from "../../actions/change";
import { cluster, devices, experiments, me, take } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";
import { Badge } from "../../parts/badge";
import { Command } from "../../parts/copy";
import { free } from "../../parts/gpus";
import { Icon } from "../../parts/icon";
import { Said } from "../../parts/said";

/** After so long without the machine, what usually is in its way is listed. Milliseconds. */
const patience = 60_000;

/** Adds a machine in two steps: a line that installs and joins, and an experiment that tests it. */
export default function AddMachine() {
  const c = cluster.value;
  const [code, set] = useState<(NewToken & { at: number }) | null>(null);
  const [before, remember] = useState<ReadonlySet<string> | null>(null);
  const here = c?.nodes?.find((n) => n.id === c.answered.id);
  const [host, port] = useMemo(() => /^(.*?):(\d+)$/.exec(here?.mesh ?? "")?.slice(1) ?? [here?.mesh || location.hostname, "8001"], [here?.mesh]) as [string, string];
  const peer = port === "8001" ? host : `${host}:${port}`;
  const arrived = before ? (c?.nodes ?? []).filter((n) => !before.has(n.id)) : [];
  const begin = async () => {
    // The members are read before the token exists. The stream may be late, and then its first
    // event already lists the new machine.
    const status = await get<ClusterStatus>("/api/cluster").catch(reportFailure);
    if (!status || (code && !(await revoke(code.id)))) return;
    set(null);
    const made = await change<NewToken>("POST", "/api/tokens", { kind: "join", uses: 1, ttl: "1h" });
    if (!made) return;
    remember(new Set(status.nodes?.map((n) => n.id)));
    set({ ...made, at: Date.now() });
  };
  if (me.value && me.value.role !== "admin") return <><Head title={t("add")} help="cluster#add-a-machine" /><div class="body settings"><p class="muted">{t("settings.admins")}</p></div></>;
  const joined = arrived.length > 0; // the only proof that the line was run
  return (
    <>
      <Head title={t("add")} help="cluster#add-a-machine" sum={c && t("add.sum", { n: c.nodes?.length ?? 0 })} />
      <div class="body settings">
        <ol class="steps">
          <li class={joined ? "done" : "current"}>
            <h2>{t("add.run")}</h2>
            <p class="muted">{t("add.program", { name: c?.answered.name ?? location.hostname })} <a href="/help/install">{t("add.other")}</a></p>
            {!code ? <p><Act class="main" run={begin}>{t("add.make")}</Act></p> : (
              <>
                <JoinLine key={code.id} code={code} peer={peer} regenerate={begin} />
                {/^(127\.|localhost|\[?::1)/.test(host) && <p class="warn">{t("add.loopback", { host })}</p>}
              </>
            )}
            {code && !joined && <p role="status"><Icon name="pending" /> {t("add.waiting", { time: duration((now.value - code.at) / 1000) })}</p>}
            {code && !joined && now.value - code.at > patience && (
              <div class="hints">
                <p>{t("add.slow")}</p>
                <ul>
                  <li>{t("add.reach")} <Command text={`nc -vz ${host} ${port}`} /></li>
                  <li>{t("add.firewall", { ports: `${port}, ${Number(port) + 1}` })} <Command text={`sudo ufw allow ${port}:${Number(port) + 1}/tcp && sudo ufw allow ${Number(port) + 1}/udp`} /></li>
                  <li>{t("add.says")}</li>
                </ul>
              </div>
            )}
            {arrived.map((n) => <p key={n.id} class="good"><Icon name="completed" /> {t("add.there", { name: n.name })}</p>)}
          </li>
          <li class={joined ? "current" : "later"}>
            <h2>{t("add.try")}</h2>
            {arrived.map((n) => <Trial key={n.id} name={n.name} device={devices.value?.find((d) => d.id === n.id)} />)}
          </li>
        </ol>
      </div>
    </>
  );
}

/** Revokes a token, and returns whether it is gone. */
function revoke(id: string): Promise<boolean> {
  return send("DELETE", `/api/tokens/${id}`).then(() => true, (e) => {
    const isGone = e instanceof Refused && e.status === 404;
    if (!isGone) reportFailure(e);
    return isGone;
  });
}

/** The commands that join with a token, for as long as it is valid. */
function JoinLine({ code, peer, regenerate }: { code: NewToken; peer: string; regenerate: () => Promise<void> }) {
  const { answer } = useRead<TokensAnswer>("/api/tokens", 10_000, [cluster.value?.nodes?.length]);
  const listed = answer?.tokens?.find((a) => a.id === code.id);
  const left = code.expires ? (Date.parse(code.expires) - now.value) / 1000 : 0;
  const again = <Act class="bare" run={regenerate}>{t("add.another")}</Act>;
  if (listed?.uses === 0) return <p class="muted small">{t("add.used")} {again}</p>;
  if (left <= 0 || (answer && !listed)) return <p class="warn small">{t("add.over")} {again}</p>;
  return (
    <>
      <Command text={code.install || `CVLAB_JOIN_TOKEN=${code.token} sudo -E ./cvlab install --join ${peer}`} />
      <p class="muted small">{t("add.valid", { time: duration(left) })} {again}</p>
      <details><summary>{t("add.manual")}</summary><Command text={`CVLAB_JOIN_TOKEN=${code.token} cvlab join ${peer}`} /></details>
    </>
  );
}

/** What a new machine has, and an experiment that shows it. */
function Trial({ name, device }: { name: string; device: Device | undefined }) {
  const [id, set] = useState(0);
  const run = experiments.value.get(id);
  const gpus = device?.gpus ?? [];
  // A queue that waits fills a new machine at once. The test must neither wait for hours nor stop anybody's work, so it then takes a CPU slot.
  const onGPU = !!device && gpus.some((g) => free(device, g));
  const begin = async () => {
    const made = await change<Added>("POST", "/api/queue/add", {
      name: `test ${name}`, project: "test", device: onGPU ? name : `${name}:cpu`, priority: "urgent", time_limit: "1m",
      command: ["sh", "-c", "echo this is $(hostname); nvidia-smi -L 2>/dev/null || echo no NVIDIA driver answers"],
    });
    take(made?.experiments ?? null);
    set(made?.experiments?.[0]?.id ?? 0);
  };
  return (
    <div class="trial">
      <p>{!device ? t("add.nothing", { name }) : gpus.length === 0 ? t("add.nogpu", { name }) : t("add.has", { name, n: gpus.length, model: gpus[0]!.name, memory: bytes(gpus[0]!.memory_total) })}</p>
      {device?.warnings?.map((w, i) => <p key={w} class="warn"><Said of={device} field={`warnings.${i}`} how /></p>)}
      {!id && gpus.length > 0 && !onGPU && <p class="muted">{t("add.cpu")}</p>}
      {!id ? <Act class="main" run={begin}>{t("add.test")}</Act> : run && (
        <p class="row" role="status"><a href={`/runs/${id}?tab=log`}>#{id}</a> <Badge status={run.status} /> {run.status === "completed" ? <span class="muted">{t("add.works", { name })}</span> : <span class="muted"><Said of={run} field={run.reason ? "reason" : "message"} /></span>}</p>
      )}
    </div>
  );
}
