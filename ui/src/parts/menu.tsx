import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Icon } from "./icon";

/** One line of a menu; a falsy one is left out, "-" is a line between groups. */
export type Item = { text: string; run: () => unknown; keys?: string; bad?: boolean; off?: string; on?: boolean } | "-" | false | null | undefined;

const open = signal<{ at: DOMRect; items: Item[]; back: Element | null } | null>(null);

/** Leaves out what is falsy, and lines that have no group on one of their sides. */
function tidy(items: Item[]): Item[] {
  const all = items.filter(Boolean);
  return all.filter((item, i) => item !== "-" || (i > 0 && all[i - 1] !== "-" && all.slice(i).some((x) => x !== "-")));
}

/** Opens a menu beside an element. */
export function showMenu(beside: Element, items: Item[]): void {
  open.value = { at: beside.getBoundingClientRect(), items: tidy(items), back: document.activeElement };
}

/** Where menus appear; the frame has it once. */
export function Menus() {
  const at = useRef<HTMLDivElement>(null);
  const menu = open.value;
  useLayoutEffect(() => {
    const el = at.current;
    if (!el || !menu) return;
    el.showPopover();
    const { width, height } = el.getBoundingClientRect();
    el.style.left = `${Math.max(8, Math.min(menu.at.left, innerWidth - width - 8))}px`;
    el.style.top = `${menu.at.bottom + height + 8 < innerHeight ? menu.at.bottom + 4 : Math.max(8, menu.at.top - height - 4)}px`;
    el.querySelector("button")?.focus();
  }, [menu]);
  if (!menu) return null;
  const move = (e: KeyboardEvent) => {
    const all = [...at.current!.querySelectorAll("button")];
    const i = all.indexOf(document.activeElement as HTMLButtonElement);
    const next = { ArrowDown: i + 1, ArrowUp: i - 1, Home: 0, End: -1 }[e.key];
    if (e.key === "Tab") at.current!.hidePopover();
    if (next === undefined) return;
    e.preventDefault();
    all.at(next % all.length)?.focus();
  };
  return (
    <div ref={at} class="menu" popover="auto" role="menu" onKeyDown={move} onToggle={(e) => {
      if (e.newState === "open") return;
      if (open.value === menu) open.value = null;
      if (document.activeElement === document.body || at.current?.contains(document.activeElement)) (menu.back as HTMLElement | null)?.focus?.();
    }}>
      {menu.items.map((item, i) => !item ? null : item === "-" ? <hr key={i} /> : (
        <button key={i} type="button" role={item.on === undefined ? "menuitem" : "menuitemcheckbox"} aria-checked={item.on} class={item.bad ? "bad" : ""} aria-disabled={!!item.off} title={item.off} onClick={() => {
          if (item.off) return;
          at.current!.hidePopover();
          void item.run();
        }}>
          {item.on !== undefined && <span aria-hidden="true">{item.on ? "✓" : "\u2007"}</span>}
          {item.text}
          {item.keys && <kbd>{item.keys}</kbd>}
        </button>
      ))}
    </div>
  );
}

/** A button that opens a menu; with a label only, it shows three dots. */
export function MenuButton({ label, items, children, class: look = children ? "" : "bare" }: { label: string; items: () => Item[]; children?: ComponentChildren; class?: string }) {
  return (
    <button type="button" class={look} aria-label={children ? undefined : label} title={children ? undefined : label} aria-haspopup="menu" onClick={(e) => {
      e.stopPropagation();
      showMenu(e.currentTarget, items());
    }}>
      {children ?? <Icon name="more" />}
      {children && <Icon name="down" size={12} />}
    </button>
  );
}
