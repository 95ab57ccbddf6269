import { batch, computed, effect, signal } from "@preact/signals";
import type { ClusterStatus, Device, Experiment, Hello, History, Me } from "../api.gen";
import { adoptDrafts } from "../lib/drafts";
import { get, oldestRead, Refused } from "../lib/http";
import { Stream, type Link, type News } from "./stream";

/** How the connection to the node that served this page is. */
export const link = signal<Link>({ state: "connecting", tries: 0, heard: 0 });
/** The cluster as this node sees it; null until it was heard. */
export const cluster = signal<ClusterStatus | null>(null);
/** The machines by name; null until they were heard. */
export const devices = signal<readonly Device[] | null>(null);
/** All experiments that were heard of or asked for, by number. Each is replaced as a whole, never changed. */
export const experiments = signal<ReadonlyMap<number, Experiment>>(new Map());
/** Who looks at these pages; null until it is known. */
export const me = signal<Me | null>(null);

/** The greatest index of an experiment that was heard of: of one change, all of it is heard at once. */
export const newest = signal(0);
/** The order of the queue as the cluster tells it, in lines: only the experiments of one line can be moved past each other. */
const lines = signal<readonly (readonly number[])[]>([]);
const lineOf = computed(() => new Map(lines.value.flatMap((ids) => ids.map((id) => [id, ids] as const))));
const positions = computed(() => new Map([...lineOf.value.keys()].map((id, i) => [id, i + 1])));
/**
 * The 1-based position of a pending experiment in the whole queue. Its own field serves only until
 * the order arrives, because the field gets stale when other experiments move.
 */
export const positionOf = (e: Pick<Experiment, "id" | "position">): number => positions.value.get(e.id) ?? e.position;
const told = computed(() => [...experiments.value.values()].filter((e) => e.status === "pending").sort((a, b) => positionOf(a) - positionOf(b)).map((e) => e.id));
/** What the order becomes by what this page has just done, until the cluster tells it; null otherwise. */
export const foreseen = signal<readonly number[] | null>(null);
/** The waiting experiments in the order in which they start. It follows from them, so a list that is read has it. */
export const order = computed(() => foreseen.value ?? told.value);
/** Whether somebody may only order the experiments of one person among each other. */
export const ownOnly = computed(() => me.value?.urgent === false);
const owner = (id: number) => experiments.value.get(id)?.user;
/** Whether two waiting experiments can be moved past each other, by who looks at these pages. */
export const aligned = (a: number, b: number) => lineOf.value.has(a) && lineOf.value.get(a) === lineOf.value.get(b) && (!ownOnly.value || owner(a) === owner(b));
/** Grows when lists may have missed something and must be asked for again. */
export const anew = signal(0);

/** The last ten minutes of each GPU's use in percent, by UUID, oldest first. */
export const usage = signal<ReadonlyMap<string, readonly number[]>>(new Map());
const kept = 60;
const apart = 10_000; // milliseconds between two values

/** Takes experiments from an answer; what was heard meanwhile and is newer stays. */
export function take(list: readonly Experiment[] | null): void {
  if (!list?.length) return;
  const next = new Map(experiments.value);
  let last = newest.value;
  for (const e of list) {
    const old = next.get(e.id);
    if (!old || e.index >= old.index) next.set(e.id, e);
    last = Math.max(last, e.index);
  }
  batch(() => {
    experiments.value = next;
    newest.value = last;
  });
}

// News waits here until the next frame, one value for each thing: a slow tab shows fewer and newer values, never older ones,
// and a hidden one, which has no frames, does nothing.
const waiting = new Map<string, () => void>();
let asked = false;

function later(key: string, apply: () => void): void {
  waiting.delete(key); // to its new place in the order
  waiting.set(key, apply);
  if (asked) return;
  asked = true;
  requestAnimationFrame(() => {
    asked = false;
    const all = [...waiting.values()];
    waiting.clear();
    batch(() => all.forEach((f) => f()));
  });
}

/** Called with each experiment as soon as it is heard of, also while the page is hidden. */
export const heard = new Set<(e: Experiment) => void>();

/** The log index after which this page receives all events; null until the first hello. */
const eventsBegin = signal<number | null>(null);
/** Whether the state changed between a read and the first hello. No event reports such a change. */
const readTooEarly = computed(() => oldestRead.value < (eventsBegin.value ?? 0));
effect(() => {
  if (readTooEarly.value) anew.value = anew.peek() + 1;
});

let changed = new Map<number, Experiment>();
const byName = new Intl.Collator("en", { numeric: true });

function hear(news: News): void {
  if (news.kind === "link") {
    later("link", () => (link.value = news.link));
    return;
  }
  switch (news.name) {
    case "hello": {
      const hello = news.data as Hello;
      if (eventsBegin.value === null) eventsBegin.value = hello.index;
      else if (!hello.resumed) anew.value++;
      break;
    }
    case "experiment":
      for (const e of (news.data as { experiments: Experiment[] }).experiments) {
        if (e.index < (changed.get(e.id)?.index ?? 0)) continue; // progress may be told a moment late
        changed.set(e.id, e);
        heard.forEach((f) => f(e));
      }
      later("experiments", () => {
        take([...changed.values()]);
        changed = new Map();
      });
      break;
    case "queue":
      later("queue", () => (lines.value = (news.data as { lines: string[] }).lines.map(numbers)));
      break;
    case "device": {
      const d = news.data as Device;
      later(`device ${d.id}`, () => {
        devices.value = [...(devices.value ?? []).filter((x) => x.id !== d.id), d].sort((a, b) => byName.compare(a.name, b.name));
        sample(d);
      });
      break;
    }
    case "cluster":
      later("cluster", () => {
        const c = (cluster.value = news.data as ClusterStatus);
        // Who was removed is no member any more.
        if (devices.value && c.nodes?.length) devices.value = devices.value.filter((d) => c.nodes!.some((n) => n.id === d.id));
      });
      break;
  }
}

/** Reads a text such as "7,1-3,9". */
function numbers(line: string): number[] {
  return line.split(",").flatMap((range) => {
    const [first, last] = range.split("-").map(Number) as [number, number?];
    return Array.from({ length: (last ?? first) - first + 1 }, (_, i) => first + i);
  });
}

const sampled = new Map<string, number>();

function sample(d: Device): void {
  if (!d.gpus?.length) return;
  const now = Date.now();
  const fresh = now - (sampled.get(d.id) ?? 0) >= apart;
  if (fresh) sampled.set(d.id, now);
  const next = new Map(usage.value);
  for (const g of d.gpus) {
    const old = next.get(g.uuid) ?? [];
    next.set(g.uuid, [...(fresh ? old.slice(1 - kept) : old.slice(0, -1)), g.utilization]); // the newest value moves with the card
  }
  usage.value = next;
}

const past = new Set<string>();

/** Fills in what was measured before this page was opened, so that its small lines are whole at once. */
export async function remember(nodes: readonly string[]): Promise<void> {
  await Promise.all(nodes.filter((n) => !past.has(n)).map(async (node) => {
    past.add(node);
    const h = await get<History>(`/api/devices/${encodeURIComponent(node)}/history?hours=1`).catch(() => null);
    const next = new Map(usage.value);
    const since = Date.now() / 1000 - (kept * apart) / 1000;
    for (const g of h?.gpus ?? []) {
      const before = (g.utilization ?? []).filter((v, i) => typeof v === "number" && (h?.times?.[i] ?? 0) > since) as number[];
      next.set(g.uuid, [...before, ...(next.get(g.uuid) ?? [])].slice(-kept));
    }
    usage.value = next;
  }));
}

/** A worker answers at once; after so many milliseconds it never will. */
const mute = 5000;

/** Begins to listen; called once. One connection serves all tabs of a browser where it can. */
export function connect(): void {
  if (typeof SharedWorker === "undefined") alone();
  else {
    const worker = new SharedWorker(trusted("/worker.js"), { type: "module", name: "cvlab" });
    let left = false;
    const leave = () => {
      if (left) return;
      left = true;
      worker.port.postMessage("bye");
      worker.port.close();
      alone();
    };
    worker.onerror = leave;
    const silent = setTimeout(leave, mute); // of many tabs that ask for a worker which does not start, not all are told
    worker.port.onmessage = (m: MessageEvent<News>) => {
      clearTimeout(silent);
      hear(m.data);
    };
    worker.port.postMessage("hello");
    const wake = () => document.hidden || worker.port.postMessage("wake");
    document.addEventListener("visibilitychange", wake);
    addEventListener("online", wake);
    addEventListener("pagehide", () => worker.port.postMessage("bye"));
    addEventListener("pageshow", (e) => {
      if (!e.persisted) return;
      worker.port.postMessage("hello");
      anew.value++;
    });
  }
  identify();
}

/** Finds out who is signed in. Pages with drafts wait for that, so it retries. The stream tells what is wrong. */
function identify(): void {
  get<Me>("/api/me").then((who) => {
    adoptDrafts(who.user);
    me.value = who;
  }, (e) => (e instanceof Refused && e.status < 500) || setTimeout(identify, 2000));
}

/** The one script address that these pages may load by name; the policy of the document refuses all others. */
function trusted(url: "/worker.js"): string {
  const types = (globalThis as { trustedTypes?: { createPolicy(name: string, rules: object): { createScriptURL(url: string): string } } }).trustedTypes;
  return types ? types.createPolicy("cvlab", { createScriptURL: () => url }).createScriptURL(url) : url;
}

/** Without a worker each tab has a stream of its own, only while somebody looks at it. */
function alone(): void {
  let stream: Stream | undefined;
  let last = "";
  const look = () => {
    if (!document.hidden) stream ??= new Stream(hear, last);
    else if (stream) {
      last = stream.last;
      stream.close();
      stream = undefined;
    }
  };
  document.addEventListener("visibilitychange", look);
  look();
}
