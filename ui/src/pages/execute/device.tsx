import { useState } from "preact/hooks";
import { et } from "../../i18n/execute";
import { t } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { devices } from "../../live/live";
import { Dialog } from "../../parts/dialog";
import { keptFor } from "../../parts/forecast";
import { free, model, outsiders } from "../../parts/gpus";
import { Bar } from "../../parts/spark";

/** Lets somebody choose cards of one machine. The result is written as in a config: MACHINE:0 or MACHINE:[0,1]. */
export function DevicePicker({ device, take, close }: { device: string; take: (device: string) => void; close: () => void }) {
  const [, name = "", list = ""] = /^([^:]+):\[?([\d, ]+)\]?$/.exec(device) ?? [];
  const [on, choose] = useState<{ name: string; indexes: number[] }>({ name, indexes: list.split(",").filter(Boolean).map(Number) });
  const toggle = (machine: string, index: number) => {
    const rest = on.name === machine ? on.indexes.filter((i) => i !== index) : [];
    const was = on.name === machine && on.indexes.includes(index);
    choose({ name: machine, indexes: was ? rest : [...rest, index].sort((a, b) => a - b) });
  };
  return (
    <Dialog title={et("device.title")} close={close}>
      <p class="muted">{et("device.hint")}</p>
      <div class="cards">
        {(devices.value ?? []).filter((d) => d.gpus?.length && !d.no_exec).map((d) => (
          <section key={d.id}>
            <h2>{d.name} <span class="muted">{model(d.gpus![0]!.name)}</span></h2>
            {d.gpus!.map((g) => {
              return (
                <label key={g.uuid}>
                  <input type="checkbox" checked={on.name === d.name && on.indexes.includes(g.index)} onChange={() => toggle(d.name, g.index)} />
                  <span>{d.name}:{g.index}</span>
                  <Bar share={g.memory_total ? g.memory_used / g.memory_total : 0} />
                  <span class="much">{number((g.memory_total - g.memory_used) / 2 ** 30)} GiB</span>
                  <span class={`clip ${free(d, g) ? "good" : "muted"}`} title={g.kept ? keptFor(g.kept) : undefined}>{free(d, g) ? t("cluster.free") : g.holders?.length ? g.holders.map((h) => `${h.user} #${h.experiment}`).join(", ") : outsiders(g).length ? `${t("cluster.outside")}: ${outsiders(g).join(", ")}` : g.kept ? keptFor(g.kept) : t("cluster.kept")}</span>
                </label>
              );
            })}
          </section>
        ))}
      </div>
      <div class="ends">
        <button type="button" class="main" onClick={() => {
          take(on.indexes.length === 0 ? "any" : `${on.name}:${on.indexes.length === 1 ? on.indexes[0] : `[${on.indexes.join(",")}]`}`);
          close();
        }}>{et("device.take")}</button>
      </div>
    </Dialog>
  );
}
