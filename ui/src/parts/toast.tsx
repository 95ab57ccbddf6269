import { signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { useKeys } from "../lib/keys";
import { language, t } from "../i18n/i18n";
import { hangul } from "../i18n/message";

interface Toast { id: number; text: string; wrong?: boolean; undo?: () => unknown; link?: { text: string; href: string } }

const toasts = signal<readonly Toast[]>([]);
let last = 0;

const spoken = signal("");
let silence = 0;

/** Says something to those who listen to the page, in the one place of it that speaks by itself. */
export function say(text: string): void {
  spoken.value = text === spoken.value ? `${text}\u00a0` : text; // the same once more is said only when it differs
  clearTimeout(silence);
  silence = setTimeout(() => (spoken.value = ""), 1500); // heard by then, and not found later by who reads the whole page
}

/** Says what happened for some seconds, 8 when it can be undone. The result takes it away. */
export function toast(text: string, o: { undo?: () => unknown; link?: { text: string; href: string }; lasts?: number; wrong?: boolean } = {}): () => void {
  const id = ++last;
  say(text);
  const { lasts = o.undo || o.link || o.wrong ? 8 : 4, ...rest } = o;
  toasts.value = [...toasts.value.slice(-2), { id, text, ...rest }];
  const end = () => (toasts.value = toasts.value.filter((x) => x.id !== id));
  setTimeout(end, lasts * 1000);
  return end;
}

/** Says what did not work, and where the manual says more. */
export function wrong(text: string, help?: string): void {
  toast(text, { wrong: true, ...(help && { link: { text: t("help.how"), href: `/help/${help}` } }) });
}

/** Marks an English text on a Korean page, such as one from before the language was changed. */
const foreign = (text: string) => (language.value === "ko" && !hangul.test(text) ? "en" : undefined);

/** Where toasts appear; the frame has it once. It is a popover, so that it lies above dialogs, and says nothing by itself: what appears together with its words is often not heard. */
export function Toasts() {
  const at = useRef<HTMLDivElement>(null);
  const list = toasts.value;
  useLayoutEffect(() => { // before painting, or a new toast would jump away from under the pointer
    const el = at.current!;
    if (el.matches(":popover-open")) el.hidePopover(); // to the top again
    if (!list.length) return;
    el.style.bottom = "";
    const makeRoom = () => { // for what a page has at its bottom, also when that appears later
      const foot = document.querySelector(".foot");
      if (foot) el.style.bottom = `${innerHeight - foot.getBoundingClientRect().top + 10}px`;
    };
    makeRoom();
    el.showPopover();
    const timer = setInterval(makeRoom, 100);
    return () => clearInterval(timer);
  }, [list]);
  const undo = (x: Toast) => {
    toasts.value = toasts.value.filter((y) => y !== x);
    void x.undo!();
  };
  const newest = list.findLast((x) => x.undo);
  useKeys(newest ? [{ keys: "Ctrl+z", text: "undo", run: () => undo(newest) }] : []);
  return (
    <>
      <p class="unseen" role="status" lang={foreign(spoken.value)}>{spoken.value}</p>
      <div ref={at} class="toasts" popover="manual" role="status" aria-live="off">
        {list.map((x) => (
          <div key={x.id} class={`toast ${x.wrong ? "wrong" : ""}`}>
            <span lang={foreign(x.text)}>{x.text}</span>
            {x.link && <a href={x.link.href}>{x.link.text}</a>}
            {x.undo && <button type="button" title={x === newest ? "Ctrl+Z" : undefined} onClick={() => undo(x)}>{t("undo")}</button>}
          </div>
        ))}
      </div>
    </>
  );
}
