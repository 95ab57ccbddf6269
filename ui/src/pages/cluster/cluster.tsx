import "../../base";
import { useEffect, useState } from "preact/hooks";
import { Head } from "../../app/frame";
import { useKeys } from "../../lib/keys";
import { t } from "../../i18n/i18n";
import { number, percent } from "../../lib/format";
import { kept } from "../../lib/keep";
import { place, setQuery } from "../../lib/router";
import { useList } from "../../live/lists";
import { cluster, devices, experiments, remember } from "../../live/live";
import { Empty } from "../../parts/empty";
import { free, model, open, room } from "../../parts/gpus";
import { Icon } from "../../parts/icon";
import { Card, CardDetails } from "./gpu";
import { Machine } from "./machine";

const dense = kept("cluster-dense", false);
const sizes = [8, 12, 20, 24, 40, 80];

/** What somebody sees who has just installed cvlab. */
function FirstSteps() {
  return (
    <div class="firsts">
      <section><h2>{t("cluster.first.run")}</h2><p class="muted">{t("cluster.first.run.text")}</p><a class="button main" href="/execute?template=sample">{t("cluster.first.run.go")}</a></section>
      <section><h2>{t("cluster.first.add")}</h2><p class="muted">{t("cluster.first.add.text")}</p><a class="button" href="/add-machine">{t("add")}</a></section>
      <section><h2>{t("cluster.first.invite")}</h2><p class="muted">{t("cluster.first.invite.text")}</p><a class="button" href="/settings/tokens">{t("cluster.first.invite.go")}</a></section>
    </div>
  );
}

/** Which GPU can I take, and who holds the rest? */
export default function Cluster() {
  const { counts } = useList("status=running");
  const names = (devices.value ?? []).map((d) => d.id).join();
  useEffect(() => void remember(names.split(",").filter(Boolean)), [names]);
  const [shown, show] = useState("");
  const query = place.value.searchParams;
  const words = (query.get("find") ?? "").toLowerCase().split(/\s+/).filter(Boolean);
  const least = Number(query.get("free") ?? 0);
  useKeys([{ keys: "/", text: "keys.filter", run: () => document.querySelector<HTMLInputElement>(".filters input")?.focus() }]);

  const all = devices.value;
  const holder = (id: number | null) => (id === null ? undefined : experiments.value.get(id));
  const list = (all ?? []).map((d) => ({
    d,
    gpus: (d.gpus ?? []).filter((g) => {
      const e = holder(g.experiment);
      const text = [d.name, model(g.name), e?.user, e?.project, e?.name, g.kept?.user, ...[...(g.holders ?? []), ...(g.processes ?? [])].map((p) => p.user)].join(" ").toLowerCase();
      return words.every((w) => text.includes(w)) && (!least || room(d, g) >= least * 2 ** 30 * 0.95); // a card of 24 GiB never has all of it
    }),
  })).filter((x) => x.gpus.length || (!words.length && !least));
  const cards = (all ?? []).flatMap((d) => (d.gpus ?? []).map((g) => ({ d, g })));
  const watts = cards.reduce((sum, { g }) => sum + g.power, 0);
  const heard = cards.filter(({ d }) => d.state === "active");
  const withheld = heard.filter(({ g }) => g.state === "kept").length;
  const sum = [
    t("cluster.sum", { all: cards.length, free: cards.filter(({ d, g }) => free(d, g)).length, busy: percent(heard.reduce((s, { g }) => s + g.utilization, 0) / 100 / (heard.length || 1)) }),
    withheld > 0 && t("kept.count", { n: withheld }),
    watts > 0 && t("cluster.watts", { n: number(watts / 1000, 1) }),
  ].filter(Boolean).join(" · ");
  const selected = cards.find(({ g }) => g.uuid === shown);
  const unused = counts !== null && Object.values(counts).every((n) => n === 0);

  return (
    <>
      <Head title={t("nav.cluster")} help="gpus" sum={cards.length > 0 && sum}>
        <a class="button" href="/timeline">{t("timeline")}</a>
        <a class="button" href="/add-machine"><Icon name="add" size={14} />{t("add")}</a>
      </Head>
      <div class="body">
        {unused && <FirstSteps />}
        {cards.length > 0 && (
          <div class="filters" role="search">
            <input type="search" aria-label={t("cluster.find")} placeholder={t("cluster.find")} value={query.get("find") ?? ""} onInput={(e) => setQuery({ find: e.currentTarget.value })} />
            <select aria-label={t("cluster.room")} value={String(least || "")} onChange={(e) => setQuery({ free: e.currentTarget.value })}>
              <option value="">{t("cluster.room.any")}</option>
              {sizes.map((n) => <option key={n} value={n}>{t("cluster.room.gib", { n })}</option>)}
            </select>
            <button type="button" aria-pressed={dense.value} onClick={() => (dense.value = !dense.value)}>{t("cluster.dense")}</button>
          </div>
        )}
        {all === null && <Empty title={t("cluster.waiting")} />}
        {all !== null && list.length === 0 && <Empty title={t("cluster.none")}><p class="muted">{t("cluster.none.hint")}</p><button type="button" onClick={() => setQuery({ find: null, free: null })}>{t("clear")}</button></Empty>}
        <div class={dense.value ? "dense" : ""}>
          {list.sort((a, b) => Number(open(b.d)) - Number(open(a.d))).map(({ d, gpus }) => (
            <Machine key={d.id} device={d} node={cluster.value?.nodes?.find((n) => n.id === d.id)}>
              {gpus.map((g) => <Card key={g.uuid} device={d} gpu={g} holder={holder(g.experiment)} show={() => show(g.uuid)} />)}
            </Machine>
          ))}
        </div>
      </div>
      {selected && <CardDetails device={selected.d} gpu={selected.g} holder={holder(selected.g.experiment)} close={() => show("")} />}
    </>
  );
}
