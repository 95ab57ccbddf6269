import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { t } from "../i18n/i18n";
import { mt } from "../i18n/media";
import { bytes, number } from "../lib/format";
import { Dialog } from "../parts/dialog";
import { baseName, fileAddress, type Shown, type Source } from "./data";
import { FileView } from "./file";
import { moveStep, StepSlider, type Steps } from "./slider";

interface Props {
  from: Source;
  file: Shown;
  kind: string;
  title?: string;
  /** The 0-based index of the file among count files. */
  at: number;
  count: number;
  go: (to: number) => void;
  steps?: Steps | undefined;
  close: () => void;
}

/**
 * An enlarged view of one file. The left and right arrow keys switch files; up and down change the
 * step.
 */
export function Viewer(p: Props) {
  const [actual, zoom] = useState(false);
  const move = (by: number) => (p.count > 1 ? p.go((p.at + by + p.count) % p.count) : p.steps && moveStep(p.steps, by));
  useArrows(move, p.steps);
  const large = p.kind === "image" && actual;
  return (
    <Dialog title={p.title ?? p.file.path} kind="wide" close={p.close}>
      <div class="viewer row">
        {p.count > 1 && <Pager at={p.at} count={p.count} move={move} />}
        {p.steps && <StepSlider {...p.steps} />}
        <span class="space" />
        <span class="muted small">{bytes(p.file.size)}</span>
        {p.kind === "image" && <button type="button" aria-pressed={actual} onClick={() => zoom(!actual)}>{mt("media.actual")}</button>}
        <a class="button" href={fileAddress(p.from, "files", p.file)} download={baseName(p.file.path)}>{t("log.download")}</a>
      </div>
      <div class={`stage is-${p.kind} ${large ? "actual" : ""}`} {...(large && { tabIndex: 0, role: "group", "aria-label": p.file.path })}>
        <FileView kind={p.kind} from={p.from} file={p.file} />
      </div>
      {p.kind === "html" && <p class="muted small">{mt("media.sandbox")}</p>}
    </Dialog>
  );
}

/** Makes the left and right arrow keys call move, and the up and down keys change the step. */
export function useArrows(move: (by: number) => void, steps: Steps | undefined): void {
  const keys = useRef<Record<string, (() => void) | undefined>>({});
  keys.current = { ArrowLeft: () => move(-1), ArrowRight: () => move(1), ArrowUp: steps && (() => moveStep(steps, 1)), ArrowDown: steps && (() => moveStep(steps, -1)) };
  useLayoutEffect(() => {
    const hear = (e: KeyboardEvent) => {
      const run = keys.current[e.key];
      // Sliders, players and scrollable elements handle the arrow keys themselves.
      if (!run || e.altKey || e.ctrlKey || e.metaKey || (e.target as Element).matches("input, select, video, audio, [tabindex='0']")) return;
      e.preventDefault();
      run();
    };
    document.addEventListener("keydown", hear);
    return () => document.removeEventListener("keydown", hear);
  }, []);
}

/** Previous and next buttons with "3 of 12" between them. */
export function Pager({ at, count, move, of = "file" }: { at: number; count: number; move: (by: number) => void; of?: "file" | "page" | "sample" }) {
  const text = (n: number) => mt("media.of", { at: number(n), count: number(count) });
  return (
    <span class="pager">
      <button type="button" aria-label={mt(`media.previous.${of}`)} title={mt(`media.previous.${of}`)} onClick={() => move(-1)}>←</button>
      <span role="status" style={{ minWidth: `${text(count).length}ch` }}>{text(at + 1)}</span>
      <button type="button" aria-label={mt(`media.next.${of}`)} title={mt(`media.next.${of}`)} onClick={() => move(1)}>→</button>
    </span>
  );
}
