import { signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import type { Device } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { age, exactly, when } from "../../lib/format";
import { useRead } from "../../live/read";

/**
 * The last heartbeat of each machine by its name, in milliseconds since 1970 by this computer's
 * clock. It is null for a machine that has sent none.
 */
const heardAt = signal<ReadonlyMap<string, number | null>>(new Map());

/**
 * Keeps the heartbeats current. Events cannot: a heartbeat alone causes none, and a new tab gets
 * old ones. It is a component so that a response does not render the whole page again.
 */
export function HeartbeatReader(): null {
  const { answer } = useRead<Record<string, number | null>>("/api/devices/heartbeat", 2000);
  useLayoutEffect(() => {
    heardAt.value = new Map(Object.entries(answer ?? {}).map(([name, seconds]) => [name, seconds === null ? null : Date.now() - seconds * 1000]));
  }, [answer]);
  return null;
}

const ageOf = (at: number): string => age(new Date(at).toISOString());

/** How long ago a machine sent its last heartbeat. */
export function Heartbeat({ device }: { device: Device }) {
  const at = heardAt.value.get(device.name);
  if (!at) return <span class="heartbeat muted">{at === null && t("cluster.heartbeat.none")}</span>;
  return <span class="heartbeat muted" title={exactly(at)}>{t("cluster.heartbeat", { age: ageOf(at) })}</span>;
}

/** Since when a machine has been offline. */
export function Silence({ device }: { device: Device }) {
  const at = heardAt.value.get(device.name);
  return <>{at ? t("cluster.away", { age: ageOf(at), time: when(at) }) : t(at === null ? "cluster.never" : "cluster.tile.away")}</>;
}
