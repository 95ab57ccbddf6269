import { computed } from "@preact/signals";
import { said, t } from "../i18n/i18n";
import { duration, now } from "../lib/format";
import { cluster, devices, link } from "./live";

export interface Health {
  state: "unknown" | "healthy" | "degraded" | "electing" | "no_quorum" | "stuck" | "cut_off" | "lost" | "refused";
  /** What the head shows, in a few words. */
  words: string;
  /** The leader and the number of reachable voters, for the tooltip. Set only while healthy or degraded. */
  details?: string;
  /** A sentence for the page, "" when all is well. */
  sentence: string;
  /** Why nothing can be changed now, "" when it can. While a leader is chosen, changes wait and then happen. */
  closed: string;
}

/** How the cluster is, from here. */
export const health = computed<Health>(() => {
  const c = cluster.value;
  const l = link.value;
  const make = (state: Health["state"], words: string, sentence = "", closed = ""): Health => ({ state, words, sentence, closed });
  if (l.state === "refused") return make("refused", t("health.refused"), "", t("health.refused"));
  if (l.state === "lost") {
    const old = Math.round((now.value - (l.heard || performance.timeOrigin)) / 1000); // lists may have come before the first news
    if (old < 4) return make("lost", t("health.lost", { tries: l.tries }));
    return make("lost", t("health.lost", { tries: l.tries }), t("health.old", { age: duration(old) }), t("health.gone"));
  }
  if (!c) return make("unknown", t("health.unknown"));
  const word = c.health || (c.trouble ? "no_quorum" : c.leader ? "healthy" : "electing");
  const nodes = c.nodes ?? [];
  const online = nodes.filter((n) => n.state === "alive" || n.id === c.answered.id);
  const answering = online.filter((n) => n.role !== "learner").length;
  switch (word) {
    case "electing":
      return make("electing", t("health.electing"));
    case "no_quorum":
      return make("no_quorum", t("health.readonly", { answering, voters: c.voters }), said(c, "trouble") || t("health.quorum"), said(c, "trouble") || t("health.quorum"));
    case "cut_off":
      return make("cut_off", t("health.readonly", { answering, voters: c.voters }), said(c, "trouble") || t("health.cut"), said(c, "trouble") || t("health.cut"));
    case "stuck":
      return make("stuck", t("health.stuck"), said(c, "trouble"), said(c, "trouble") || t("health.stuck"));
  }
  const leads = t("health.leads", { leader: c.leader?.name ?? "", answering, voters: c.voters });
  // A machine that still gossips is offline too if its reports or the leader's connections fail.
  const silent = (id: string) => devices.value?.some((d) => d.id === id && d.last_heard_s !== null && (d.state === "lost" || d.state === "unreachable"));
  const offline = nodes.filter((n) => !online.includes(n) || silent(n.id)).map((n) => n.name);
  if (!offline.length) return { ...make("healthy", t("health.online", { n: online.length })), details: leads };
  const names = t("health.offline.one", { node: offline.join(", ") });
  return { ...make("degraded", offline.length > 1 ? t("health.offline", { n: offline.length }) : names), details: `${names} · ${leads}` };
});
