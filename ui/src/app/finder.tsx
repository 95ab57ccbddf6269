import type { ComponentType, RefObject } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { t } from "../i18n/i18n";
import { Dialog } from "../parts/dialog";

/** Props that the search field passes to the result list. */
export interface FinderProps {
  text: string;
  field: RefObject<HTMLInputElement | null>;
  /**
   * Whether Enter was pressed for this text. The list acts on it once its results arrive, so fast
   * typists need not wait.
   */
  entered: boolean;
  close: () => void;
}

/**
 * The Ctrl+K dialog. Its field accepts input immediately; the result list, which contains the
 * search logic, is loaded on first use.
 */
export function Finder({ load, close }: { load: () => Promise<ComponentType<FinderProps>>; close: () => void }) {
  const field = useRef<HTMLInputElement>(null);
  const [text, write] = useState("");
  const [entered, enter] = useState(false);
  const [loaded, set] = useState<{ Results?: ComponentType<FinderProps> }>();
  useEffect(() => void load().then((Results) => set({ Results }), () => set({})), []);
  return (
    <Dialog kind="finder" title={t("find")} close={close}>
      <input ref={field} autoFocus role="combobox" aria-expanded={!!loaded?.Results} aria-controls="found" aria-autocomplete="list" autoComplete="off" spellcheck={false} maxLength={200}
        aria-label={t("find.what")} placeholder={t("find.what")} value={text} onInput={(e) => (write(e.currentTarget.value), enter(false))}
        onKeyDown={(e) => {
          if (e.key !== "Enter" || e.isComposing || e.keyCode === 229) return;
          e.preventDefault();
          enter(true);
        }} />
      {loaded?.Results ? <loaded.Results text={text} field={field} entered={entered} close={close} /> : <p id="found" class="muted">{loaded && t("page.late")}</p>}
    </Dialog>
  );
}
