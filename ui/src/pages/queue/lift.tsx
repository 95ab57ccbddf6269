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

// A move in progress. The user lifts a pending experiment, or all pending ones of a sweep, by its
// grip or by keyboard, holds it over a new position, and releases it. The list and the text below
// it preview the result; nothing is sent until the release.

interface Lift {
  row: Row;
  ids: readonly number[];
  /**
   * The list when the row was lifted. The pointer position is measured against it, since the
   * displayed list follows the pointer.
   */
  rows: readonly Row[];
  /** The rows that it can swap with, including itself. from and to are indexes into them. */
  line: readonly Row[];
  from: number;
  to: number;
}

const lift = signal<Lift | null>(null);

/**
 * The experiment before which the lifted ones are inserted, or 0 for the end of their line.
 * Unlisted experiments stay between the listed ones.
 */
function target({ row, ids, line, to }: Lift): number {
  const others = line.filter((r) => r !== row);
  if (others[to]) return others[to].e.id;
  const rest = peers(row.e.id);
  const own = new Set(ids);
  return rest.slice(rest.indexOf(waitingIn(others.at(-1)!).at(-1)!.id) + 1).find((id) => !own.has(id)) ?? 0;
}

/** The queue order that would result from releasing the lifted row now. */
export const lineup = computed(() => {
  const held = lift.value;
  return held && held.to !== held.from ? placed(order.value, held.ids, target(held)) : order.value;
});

/** The key of the lifted row. */
export const lifted = computed(() => lift.value?.row.key);

/**
 * The experiments that move with a row. In a sweep, those whose priority differs from that of its
 * next experiment do not move.
 */
export function waitingIn(row: Row): Experiment[] {
  return (row.members ?? [row.e]).filter((e) => e.status === "pending" && (e === row.e || aligned(e.id, row.e.id)));
}

/** Whether the current user may move an experiment. */
function movable(e: Experiment): boolean {
  return e.status === "pending" && (me.value?.role === "admin" || me.value?.user === e.user);
}

/**
 * Lifts a row, or returns null if its position is not known yet. An experiment nested under its
 * sweep's row moves only within that sweep.
 */
function begin(row: Row, rows: readonly Row[]): Lift | null {
  const line = rows.filter((r) => r.e.status === "pending" && aligned(r.e.id, row.e.id) && (row.nested ? r.nested && r.e.sweep === row.e.sweep : !r.nested));
  const from = line.findIndex((r) => r.key === row.key);
  return from < 0 ? null : { row: line[from]!, ids: waitingIn(row).map((e) => e.id), rows, line, from, to: from };
}

function hold(held: Lift, at: number): void {
  const to = Math.max(0, Math.min(at, held.line.length - 1));
  if (lift.value !== held || to !== held.to) lift.value = { ...held, to };
}

/** Releases the lifted row. If done is false, the move is cancelled. */
export function release(done: boolean): void {
  const held = lift.value;
  lift.value = null;
  if (held && done && held.to !== held.from) void move(held.ids, target(held));
}

/** Drags a row to the position of the row under the pointer. */
export function drag(row: Row, rows: readonly Row[], at: number): void {
  const held = lift.value ?? begin(row, rows);
  if (!held) return;
  const above = new Set(held.rows.slice(0, Math.max(0, at + 1)));
  hold(held, held.line.findLastIndex((r) => above.has(r)));
}

/**
 * Moves a row past the next listed one while Alt is held. The move is committed when Alt is
 * released.
 */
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

/**
 * A row's drag handle, shown to users who may move it. The menu and the keyboard offer the same
 * action.
 */
export function Grip({ experiment: e }: { experiment: Experiment }) {
  return movable(e) ? <span class="grip" title={t("queue.grip")}><Icon name="grip" size={14} /></span> : null;
}

/** Shows which experiments a lifted row would pass. */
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
