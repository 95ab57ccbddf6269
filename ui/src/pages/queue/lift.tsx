import { computed, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { Experiment } from "../../api.gen";
import { t, type Text } from "../../i18n/i18n";
import { number } from "../../lib/format";
import { health } from "../../live/health";
import { aligned, me, order } from "../../live/live";
import { move, named, passed, peers, placed } from "../../actions/moves";
import { Icon } from "../../parts/icon";
import { say, toast } from "../../parts/toast";
import type { Row } from "./rows";

// A waiting experiment, or all that wait of a sweep, is lifted by its grip or by the keys, held over a new place for as long as one
// likes, and let go. The list and the words below it show what would come of it; nothing is sent before.

interface Lift {
  row: Row;
  ids: readonly number[];
  /** The list as it was when the row was lifted. The pointer is measured against it, since the list on the screen follows the pointer. */
  rows: readonly Row[];
  /** The rows that it can change places with, and itself; from and to are places among them. */
  line: readonly Row[];
  from: number;
  to: number;
}

const lift = signal<Lift | null>(null);

/** The experiment in front of which the lifted ones go, or 0 for behind all of their line. Who is not listed stays between those who are. */
function target({ row, ids, line, to }: Lift): number {
  const others = line.filter((r) => r !== row);
  if (others[to]) return others[to].e.id;
  const rest = peers(row.e.id);
  const own = new Set(ids);
  return rest.slice(rest.indexOf(waitingIn(others.at(-1)!).at(-1)!.id) + 1).find((id) => !own.has(id)) ?? 0;
}

/** The order of the queue as it would be if what is held were let go now. */
export const lineup = computed(() => {
  const held = lift.value;
  return held && held.to !== held.from ? placed(order.value, held.ids, target(held)) : order.value;
});

/** The key of the row that is held. */
export const lifted = computed(() => lift.value?.row.key);

/** The experiments that move with a row. Those of a sweep that have another priority than its next one stay. */
export function waitingIn(row: Row): Experiment[] {
  return (row.members ?? [row.e]).filter((e) => e.status === "pending" && (e === row.e || aligned(e.id, row.e.id)));
}

/** Whether this person may change an experiment's place. */
function movable(e: Experiment): boolean {
  return e.status === "pending" && (me.value?.role === "admin" || me.value?.user === e.user);
}

/** Lifts a row; null while its place has not been heard. An experiment below its sweep's row moves among those of that sweep. */
function begin(row: Row, rows: readonly Row[]): Lift | null {
  const line = rows.filter((r) => r.e.status === "pending" && aligned(r.e.id, row.e.id) && (row.nested ? r.nested && r.e.sweep === row.e.sweep : !r.nested));
  const from = line.findIndex((r) => r.key === row.key);
  return from < 0 ? null : { row: line[from]!, ids: waitingIn(row).map((e) => e.id), rows, line, from, to: from };
}

function hold(held: Lift, at: number): void {
  const to = Math.max(0, Math.min(at, held.line.length - 1));
  if (lift.value !== held || to !== held.to) lift.value = { ...held, to };
}

/** Lets go; with false all stays as it was. */
export function release(done: boolean): void {
  const held = lift.value;
  lift.value = null;
  if (held && done && held.to !== held.from) void move(held.ids, target(held));
}

/** Holds a row over the place of the row under the pointer. */
export function drag(row: Row, rows: readonly Row[], at: number): void {
  const held = lift.value ?? begin(row, rows);
  if (!held) return;
  const above = new Set(held.rows.slice(0, Math.max(0, at + 1)));
  hold(held, held.line.findLastIndex((r) => above.has(r)));
}

/** Moves a row past the next one that is listed, for as long as Alt is held; it goes there when Alt is let go. */
export function step(row: Row, rows: readonly Row[], by: 1 | -1): void {
  const why = health.value.closed || (movable(row.e) ? "" : t(row.e.status === "pending" ? "queue.lift.others" : "queue.lift.waits"));
  if (why) return void toast(why);
  const held = lift.value ?? begin(row, rows);
  if (!held) return;
  if (!lift.value) {
    const stop = new AbortController();
    const end = (done: boolean) => {
      stop.abort();
      release(done);
    };
    addEventListener("keyup", (k) => !k.altKey && end(true), { signal: stop.signal });
    addEventListener("keydown", (k) => k.key === "Escape" && end(false), { signal: stop.signal });
    addEventListener("blur", () => end(false), { signal: stop.signal });
  }
  hold(held, held.to + by);
}

/** What a row is dragged by, for those who may; the menu and the keys do the same. */
export function Grip({ experiment: e }: { experiment: Experiment }) {
  return movable(e) ? <span class="grip" title={t("queue.grip")}><Icon name="grip" size={14} /></span> : null;
}

/** Says who is overtaken, while a row is held. */
export function Lifted() {
  const held = lift.value;
  const text = held ? outcome(held) : "";
  useEffect(() => {
    if (text) say(text);
  }, [text]);
  return held && <div class="picked lifted"><b>{text}</b><span class="space" /><span class="muted">{t("queue.lift.how")}</span></div>;
}

function outcome({ row, ids }: Lift): string {
  const to = lineup.value;
  const { overtaken, ahead } = passed(order.value, to, ids);
  const [text, others]: [Text, readonly number[]] = overtaken.length ? ["queue.lift.up", overtaken] : ahead.length ? ["queue.lift.down", ahead] : [row.nested ? "queue.lift.within" : "queue.lift.same", []];
  return t(text, { what: row.members ? t("queue.sweep", { id: row.e.sweep! }) : `#${row.e.id}`, place: number(to.indexOf(row.e.id) + 1), ids: named(others) });
}
