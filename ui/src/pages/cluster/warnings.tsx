import type { JSX } from "preact";
import type { Device } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { Icon } from "../../parts/icon";
import { Said } from "../../parts/said";

/** The warnings that several machines have, each with those machines. */
export type Shared = ReadonlyMap<string, readonly Device[]>;

/** Finds the warnings that more than one of the machines has. */
export function sharedWarnings(machines: readonly Device[]): Shared {
  const holders = new Map<string, Device[]>();
  for (const d of machines) {
    for (const text of new Set(d.warnings)) holders.set(text, [...(holders.get(text) ?? []), d]);
  }
  return new Map([...holders].filter(([, list]) => list.length > 1));
}

/** One warning of a machine, with a link to the manual. */
export function Warning({ device, text, label, title }: { device: Device; text: string; label?: string; title?: string }): JSX.Element {
  return (
    <p class="note row">
      <span class="warn"><Icon name="warning" size={14} /></span>
      <span>{label && <b title={title}>{label}: </b>}<Said of={device} field={`warnings.${device.warnings!.indexOf(text)}`} how /></span>
    </p>
  );
}

/** The number of machines that a shared warning names. More are counted. */
const mostNames = 4;

/** Lists each shared warning once. total is the number of machines in the cluster. */
export function SharedWarnings({ shared, total }: { shared: Shared; total: number }): JSX.Element | null {
  if (!shared.size) return null;
  return (
    <div class="shared-warnings">
      {[...shared].map(([text, list]) => {
        const names = list.map((d) => d.name).join(", ");
        const label = list.length === total ? t("cluster.all") : list.length > mostNames ? t("cluster.machines", { n: list.length }) : names;
        return <Warning key={text} device={list[0]!} text={text} label={label} title={names} />;
      })}
    </div>
  );
}
