import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { language, t } from "../i18n/i18n";
import { Icon } from "./icon";

/** A dialog that is open while it is rendered. The browser keeps the focus inside and gives it back afterwards. */
export function Dialog({ title, kind = "", close, children }: { title: ComponentChildren; kind?: "" | "wide" | "side" | "finder"; close: () => void; children: ComponentChildren }) {
  const at = useRef<HTMLDialogElement>(null);
  const name = useId();
  useLayoutEffect(() => {
    const back = document.activeElement;
    at.current!.showModal();
    return () => (back as HTMLElement | null)?.focus?.();
  }, []);
  return (
    // The browser tells of the end a moment later. By then another dialog may stand here, which is not meant.
    <dialog ref={at} class={kind} aria-labelledby={name} onClose={(e) => e.currentTarget.isConnected && close()} onClick={(e) => e.target === e.currentTarget && e.currentTarget.close()}>
      <header>
        <h2 id={name}>{title}</h2>
        <button type="button" class="bare" aria-label={t("close")} onClick={() => at.current!.close()}><Icon name="close" /></button>
      </header>
      <div class="inside">{children}</div>
    </dialog>
  );
}

interface Question { title: string; text: string; details?: ComponentChildren; yes: string; bad?: boolean; answer: (yes: boolean) => void; lang: string }

const question = signal<Question | null>(null);

/** Asks before something that cannot be undone; everything else is done at once and can be undone. */
export function ask(q: Omit<Question, "answer" | "lang">): Promise<boolean> {
  return new Promise((resolve) => (question.value = { ...q, answer: resolve, lang: language.value }));
}

/** Where questions appear; the frame has it once. */
export function Questions() {
  const q = question.value;
  if (!q) return null;
  const end = (yes: boolean) => {
    question.value = null;
    q.answer(yes);
  };
  return (
    <Dialog title={q.title} close={() => end(false)}>
      <p lang={q.lang}>{q.text}</p>
      {q.details}
      <div class="ends">
        <button type="button" onClick={() => end(false)}>{t("no")}</button>
        <button type="button" class={q.bad ? "bad" : "main"} onClick={() => end(true)}>{q.yes}</button>
      </div>
    </Dialog>
  );
}
