import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { useKeys, type Shortcut } from "../lib/keys";
import { t } from "../i18n/i18n";
import { narrow } from "../lib/media";
import { follow } from "./drag";
import { Icon } from "./icon";
import { showMenu, type Item } from "./menu";
import { useSpot } from "./table-spot";

export interface Column<R> {
  id: string;
  name: string;
  /** CSS width, such as "8%" or "70px"; columns without one share the rest. */
  width?: string;
  /** Numbers stand at the right. */
  end?: boolean;
  /** Whether a click on the head sorts by it. */
  sorts?: boolean;
  /** Whether the first click puts the greatest value first. */
  descending?: boolean;
  cell: (row: R) => ComponentChildren;
}

export type Key = number | string;

interface Props<R> {
  label: string;
  columns: readonly Column<R>[];
  rows: readonly R[];
  /** Whether the rows are still those of an earlier search. */
  searching?: boolean;
  id: (row: R) => Key;
  /** Column by which rows are sorted, with "-" in front when downwards. The rows come sorted. */
  sort?: string;
  onSort?: (sort: string) => void;
  /** Numbers of the selected rows; without it there is no column of checkboxes. */
  selected?: Signal<ReadonlySet<Key>>;
  /** What selecting a row selects, where it stands for several things; else that is its id. */
  members?: (row: R) => readonly Key[];
  open?: (row: R) => void;
  menu?: (row: R) => Item[] | Promise<Item[]>;
  /** Shortcuts that work on the current row. */
  keys?: readonly (Omit<Shortcut, "run"> & { run: (row: R) => void })[];
  /** Rows can be dragged by what has the class "grip" in them: over hears above which row one is, end whether it was let go or given up. */
  drag?: { over: (row: R, at: number) => void; end: (done: boolean) => void };
  /** The row that somebody is moving; it stays in view. */
  lifted?: Key | undefined;
  /** On a phone a row is one cell with this in it, so high in pixels. */
  phone?: { cell: (row: R) => ComponentChildren; high: number };
  high?: number;
  empty?: ComponentChildren;
}

/**
 * A table of any length: only the rows in view exist. Arrows or j and k go through it, Enter opens, x selects, . opens the menu. From
 * a search field of its page, Enter, ↓ and Esc lead into it.
 */
export function Table<R>(p: Props<R>) {
  const box = useRef<HTMLDivElement>(null);
  const newest = useRef(p);
  newest.current = p;
  const [top, scrolled] = useState(0);
  const [room, measured] = useState(900);
  const [current, go] = useState<Key | null>(null);
  const anchor = useRef<Key | null>(null);
  const phone = narrow.value ? p.phone : undefined;
  const high = phone?.high ?? p.high ?? 32;
  const columns: readonly Column<R>[] = phone ? [{ id: "phone", name: p.label, cell: phone.cell }] : p.columns;

  useLayoutEffect(() => {
    const see = new ResizeObserver(() => measured(box.current!.clientHeight));
    see.observe(box.current!);
    return () => see.disconnect();
  }, []);

  const first = Math.max(0, Math.min(Math.floor(top / high), p.rows.length) - 8);
  const last = Math.min(p.rows.length, Math.ceil((top + room) / high) + 8);
  const at = current === null ? -1 : p.rows.findIndex((r) => p.id(r) === current);
  const row = at < 0 ? undefined : p.rows[at];

  const show = (i: number) => {
    const el = box.current!;
    if (i * high < el.scrollTop) el.scrollTop = i * high;
    else if (i * high + high + 30 > el.scrollTop + el.clientHeight) el.scrollTop = i * high + high + 30 - el.clientHeight;
    scrolled(el.scrollTop);
  };
  const focus = () => box.current?.querySelector<HTMLElement>("tr[tabindex='0']")?.focus({ preventScroll: true });
  const focusSoon = useRef(false); // the row may exist only after the next render
  useLayoutEffect(() => {
    if (focusSoon.current) focus();
    focusSoon.current = false;
  });
  const move = (to: number) => {
    const i = Math.max(0, Math.min(to, p.rows.length - 1));
    const next = p.rows[i];
    if (!next) return;
    show(i);
    if (i === at) focus();
    focusSoon.current = i !== at || Math.abs(box.current!.scrollTop - top) >= 1;
    go(p.id(next));
  };
  useSpot(p.label, box, {
    high, current, at, count: p.rows.length, indexOf: (id) => p.rows.findIndex((r) => p.id(r) === id),
    restored: (id) => {
      scrolled(box.current!.scrollTop);
      if (id === null || id === current) return;
      focusSoon.current = document.activeElement === document.body || box.current!.contains(document.activeElement);
      go(id);
    },
  });
  // A key that leads from the search field into the table waits for the search's answer.
  const waitingField = useRef<Element | null>(null);
  const enter = useRef(move);
  enter.current = (i) => {
    waitingField.current = p.searching ? document.activeElement : null;
    if (!p.searching) move(i);
  };
  useEffect(() => {
    if (p.searching) return;
    if (waitingField.current === document.activeElement) move(0);
    waitingField.current = null;
  }, [p.searching]);
  useLayoutEffect(() => {
    const leaveFilter = (e: KeyboardEvent) => {
      const field = e.target;
      if (!(field instanceof HTMLInputElement) || field.type !== "search" || e.isComposing || e.keyCode === 229 || e.defaultPrevented) return;
      if (!["Enter", "ArrowDown", "Escape"].includes(e.key) || e.ctrlKey || e.metaKey || field.closest("main")?.querySelector(".table") !== box.current || field.closest("dialog")) return;
      e.preventDefault(); // Esc would delete the filter
      if (e.key === "Escape") field.blur();
      enter.current(0);
    };
    document.addEventListener("keydown", leaveFilter);
    return () => document.removeEventListener("keydown", leaveFilter);
  }, []);
  // While a row changes its place it would lose the focus and leave the view.
  const lifted = p.lifted === undefined ? -1 : p.rows.findIndex((r) => p.id(r) === p.lifted);
  useLayoutEffect(() => {
    if (lifted < 0) return;
    show(lifted);
    if (current === p.lifted) focus();
  }, [lifted]);
  const members = (r: R) => p.members?.(r) ?? [p.id(r)];
  const isSelected = (r: R) => !!p.selected?.value.size && members(r).every((id) => p.selected!.value.has(id));
  const selectAll = (on: boolean) => (p.selected!.value = new Set(on ? p.rows.flatMap(members) : []));
  const select = (r: R, range = false) => {
    if (!p.selected) return;
    const next = new Set(p.selected.value);
    const id = p.id(r);
    const from = range ? p.rows.findIndex((x) => p.id(x) === anchor.current) : -1;
    if (from >= 0) {
      const to = p.rows.indexOf(r);
      for (const x of p.rows.slice(Math.min(from, to), Math.max(from, to) + 1)) members(x).forEach((m) => next.add(m));
    } else if (isSelected(r)) members(r).forEach((m) => next.delete(m));
    else members(r).forEach((m) => next.add(m));
    anchor.current = id;
    p.selected.value = next;
  };
  /** Moves by one row and selects it. Going back over selected rows unselects them. */
  const extend = (by: 1 | -1) => {
    const to = p.rows[at < 0 ? 0 : at + by];
    if (!to) return;
    const next = new Set(p.selected!.value);
    if (row && isSelected(row) && isSelected(to)) members(row).forEach((m) => next.delete(m));
    else for (const r of row ? [row, to] : [to]) members(r).forEach((m) => next.add(m));
    p.selected!.value = next;
    move(at < 0 ? 0 : at + by);
  };
  const jump = (e: KeyboardEvent) => {
    if (!(e.target as Element).matches("tr") || e.altKey) return;
    if (e.key === "Escape" && p.selected?.value.size && p.lifted === undefined) selectAll(false);
    const page = Math.max(1, Math.floor(room / high) - 2);
    const to = { Home: 0, End: p.rows.length, PageDown: at + page, PageUp: at - page }[e.key];
    if (to === undefined) return;
    e.preventDefault();
    move(to);
  };
  const offer = (beside: Element, r: R) => {
    const items = p.menu!(r);
    if (Array.isArray(items)) showMenu(beside, items);
    else void items.then((all) => beside.isConnected && showMenu(beside, all));
  };
  useKeys([
    { keys: "j", text: "keys.next", run: () => move(at + 1) },
    { keys: "k", text: "keys.previous", run: () => move(at < 0 ? 0 : at - 1) },
    { keys: "ArrowDown", text: "keys.next", run: () => move(at + 1) },
    { keys: "ArrowUp", text: "keys.previous", run: () => move(at < 0 ? 0 : at - 1) },
    ...(p.open ? [{ keys: "Enter", text: "open" as const, run: () => row && p.open!(row) }] : []),
    ...(p.selected ? [
      { keys: "x", text: "keys.select" as const, run: () => row && select(row) },
      { keys: "Shift+ArrowDown", text: "keys.extend.down" as const, run: () => extend(1) },
      { keys: "Shift+ArrowUp", text: "keys.extend.up" as const, run: () => extend(-1) },
      { keys: "Ctrl+a", text: "table.all" as const, run: () => selectAll(!all) },
    ] : []),
    ...(p.menu ? [{ keys: ".", text: "keys.menu" as const, run: () => row && offer(box.current!.querySelector("tr[tabindex='0'] td:last-child") ?? box.current!, row) }] : []),
    ...(p.keys ?? []).map((k) => ({ keys: k.keys, text: k.text, run: () => row && k.run(row) })),
  ]);

  const grab = (e: PointerEvent) => {
    const tr = (e.target as Element).closest(".grip")?.closest("tr");
    const r = tr && p.rows[Number(tr.ariaRowIndex) - 2];
    if (r && p.drag && e.button === 0) follow(e, box.current!, high, (i) => newest.current.drag!.over(r, i), p.drag.end);
  };

  const span = columns.length + Number(!!p.selected) + Number(!!p.menu); // more would make columns
  const all = p.rows.length > 0 && p.rows.every(isSelected);
  return (
    <div class="table" ref={box} tabIndex={-1} onPointerDown={grab} onKeyDown={jump} onScroll={(e) => scrolled(e.currentTarget.scrollTop)}>
      <table role="grid" aria-label={p.label} aria-rowcount={p.rows.length + 1} aria-multiselectable={!!p.selected} style={{ "--high": `${high}px` }}>
        <colgroup>
          {p.selected && <col style={{ width: "30px" }} />}
          {columns.map((c) => <col key={c.id} style={c.width ? { width: c.width } : {}} />)}
          {p.menu && <col style={{ width: "44px" }} />}
        </colgroup>
        <thead>
          <tr>
            {p.selected && <th class="tick"><input type="checkbox" aria-label={t("table.all")} checked={all} onChange={() => selectAll(!all)} /></th>}
            {columns.map((c) => {
              const way = p.sort === c.id ? "ascending" : p.sort === `-${c.id}` ? "descending" : undefined;
              return (
                <th key={c.id} class={c.end ? "end" : ""} aria-sort={way} scope="col">
                  {c.sorts && p.onSort
                    ? <button type="button" title={c.name} onClick={() => p.onSort!((way ? way === "ascending" : c.descending) ? `-${c.id}` : c.id)}><span class="clip">{c.name}</span>{way && <Icon name={way === "ascending" ? "up" : "down"} size={10} />}</button>
                    : c.name}
                </th>
              );
            })}
            {p.menu && <th><span class="unseen">{t("table.menu")}</span></th>}
          </tr>
        </thead>
        <tbody>
          {first > 0 && <tr class="gap" aria-hidden="true"><td colSpan={span} style={{ height: `${first * high}px` }} /></tr>}
          {p.rows.slice(first, last).map((r, i) => {
            const id = p.id(r);
            const chosen = isSelected(r);
            return (
              <tr key={id} class={id === p.lifted ? "lifted" : undefined} aria-rowindex={first + i + 2} aria-selected={p.selected ? chosen : undefined} tabIndex={id === current || ((at < first || at >= last) && first + i === Math.min(Math.ceil(top / high), last - 1)) ? 0 : -1}
                onFocusIn={() => id !== current && go(id)}
                onClick={(e) => {
                  if (!(e.target as Element).closest("a, button, input, summary") && !getSelection()?.toString()) {
                    go(id);
                    p.open?.(r);
                  }
                }}>
                {p.selected && <td class="tick"><input type="checkbox" tabIndex={-1} aria-label={t("table.select", { row: String(id) })} checked={chosen}
                  indeterminate={!chosen && p.selected.value.size > 0 && members(r).some((m) => p.selected!.value.has(m))} onClick={(e) => select(r, e.shiftKey)} /></td>}
                {columns.map((c) => <td key={c.id} class={c.end ? "end" : ""}>{c.cell(r)}</td>)}
                {p.menu && <td class="tick"><button type="button" class="bare" tabIndex={-1} aria-label={t("table.actions", { row: String(id) })} aria-haspopup="menu" onClick={(e) => offer(e.currentTarget, r)}><Icon name="more" /></button></td>}
              </tr>
            );
          })}
          {last < p.rows.length && <tr class="gap" aria-hidden="true"><td colSpan={span} style={{ height: `${(p.rows.length - last) * high}px` }} /></tr>}
        </tbody>
      </table>
      {p.rows.length === 0 && p.empty}
    </div>
  );
}
