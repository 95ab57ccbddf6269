import type { Moved } from "../api.gen";
import { t } from "../i18n/i18n";
import { number } from "../lib/format";
import { written } from "../lib/http";
import { toast } from "../parts/toast";
import { change } from "./change";
import { aligned, experiments, foreseen, me, newest, order, ownOnly } from "../live/live";

// The order in which waiting experiments start, and how people change it.

/** The waiting experiments that one can be moved past, with itself, in their order; empty when it does not wait. */
export function peers(id: number): number[] {
  return order.value.includes(id) ? order.value.filter((x) => aligned(x, id)) : [];
}

/** An order after some of one line have gone in front of another one there, or with 0 behind all others. */
export function placed(list: readonly number[], ids: readonly number[], before: number): readonly number[] {
  const own = new Set(ids);
  const moved = list.filter((x) => own.has(x));
  const rest = list.filter((x) => !own.has(x));
  const at = before ? rest.indexOf(before) : rest.findLastIndex((x) => aligned(x, ids[0]!)) + 1 || -1;
  if (at < 0) return list;
  const next = rest.slice(0, at).concat(moved, rest.slice(at));
  if (!ownOnly.value) return next;
  const line = next.filter((x) => aligned(x, ids[0]!)).reverse(); // they take each other's places, and all others keep theirs
  return list.map((x) => (aligned(x, ids[0]!) ? line.pop()! : x));
}

/** Whom some experiments overtake, and whom they let go first, when an order becomes another. */
export function passed(from: readonly number[], to: readonly number[], ids: readonly number[]): { overtaken: readonly number[]; ahead: readonly number[] } {
  const own = new Set(ids);
  const inFront = (list: readonly number[]) => { // of each other experiment, how many of the moved ones
    let n = 0;
    return new Map(list.map((x) => [x, own.has(x) ? (n++, 0) : n]));
  };
  const [before, after] = [inFront(from), inFront(to)];
  return { overtaken: from.filter((x) => after.get(x)! > before.get(x)!), ahead: from.filter((x) => after.get(x)! < before.get(x)!) };
}

/** Names experiments with their people, the first few of them. */
export function named(ids: readonly number[]): string {
  const some = ids.slice(0, 3).map((id) => {
    const owner = experiments.value.get(id)?.user;
    return owner && owner !== me.value?.user ? `#${id} (${owner})` : `#${id}`;
  });
  return some.join(", ") + (ids.length > some.length ? ` ${t("others", { n: number(ids.length - some.length) })}` : "");
}

/** How long news of a change may take, in milliseconds. None come of one that left everything as it was. */
const late = 3000;

/** Waits until this page has heard of a change, by its place in the log. */
async function heard(index: number): Promise<void> {
  let stop = () => {};
  await new Promise<void>((done) => {
    setTimeout(done, late);
    stop = newest.subscribe((n) => n >= index && done());
  });
  stop();
}

/** Shows an order at once that a change leads to, until there is news of that change, or it was not made. */
export function foresee(next: readonly number[], made: Promise<unknown>): void {
  foreseen.value = next;
  void made.then(async (answer) => {
    if (answer) await heard(written());
    if (foreseen.value === next) foreseen.value = null;
  });
}

let last: Promise<unknown> = Promise.resolve();

/** Sends a move after those before it, so that they happen in their order also when they wait for a leader. */
function send(ids: readonly number[], before: number): Promise<Moved | undefined> {
  const next = placed(order.value, ids, before);
  const own = new Set(ids);
  // The first may start at any moment, and then nobody could go in front of it.
  const to = next.find((x) => aligned(x, ids[0]!)) === next.find((x) => own.has(x)) ? { to: "top" } : before ? { before } : { to: "bottom" };
  const sent = last.then(() => change<Moved>("POST", "/api/queue/bulk", { action: "move", ids, move: to }));
  last = sent;
  foresee(next, sent);
  return sent;
}

/** Puts waiting experiments of one line in front of another one there, or with 0 behind all others. */
export async function move(ids: readonly number[], before: number): Promise<void> {
  const old = order.value;
  if (placed(old, ids, before).every((x, i) => x === old[i])) return;
  const answer = await send(ids, before);
  if (!answer) return;
  const text = answer.count ? t("queue.moved", { ids: named(ids), n: number(answer.count) }) : t("queue.moved.back", { ids: named(ids) });
  toast(text, { undo: () => restore(ids, old) });
}

/** Puts experiments back to where they stood in an earlier order: each run of neighbours before the one that came after it. */
async function restore(moved: readonly number[], before: readonly number[]): Promise<void> {
  const groups = new Map<number, number[]>();
  const [own, waiting] = [new Set(moved), new Set(order.value)];
  const first = moved.find((x) => waiting.has(x)) ?? 0;
  let group: number[] = [];
  for (const id of before.filter((x) => waiting.has(x) && aligned(x, first))) {
    if (own.has(id)) group.push(id);
    else if (group.length) {
      groups.set(id, group);
      group = [];
    }
  }
  if (group.length) groups.set(0, group);
  const answers = await Promise.all([...groups].map(([next, group]) => send(group, next)));
  if (answers.every(Boolean)) toast(t("queue.moved.undone"));
}
