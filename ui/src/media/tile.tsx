import type { ComponentChildren } from "preact";
import { t } from "../i18n/i18n";
import type { Shown, Source } from "./data";
import { FileView, Picture } from "./file";

interface Props {
  from: Source;
  file: Shown;
  kind: string;
  /** The thumbnail size in pixels per side. */
  size: number;
  open: () => void;
  /** The caption. */
  children: ComponentChildren;
}

/** A tile for one file, which opens it in the viewer. */
export function Tile({ from, file, kind, size, open, children }: Props) {
  const label = t("run.preview.of", { name: file.path });
  return (
    <figure class={`tile is-${kind}`}>
      {kind === "image" ? <button type="button" class="well" aria-label={label} title={file.path} onClick={open}><Picture from={from} file={file} size={size} /></button>
        : kind !== "html" && <div class="well"><FileView kind={kind} from={from} file={file} size={size} /></div>}
      <figcaption>
        {children}
        {kind !== "image" && <><span class="space" /><button type="button" aria-label={`${t("open")}: ${file.path}`} onClick={open}>{t("open")}</button></>}
      </figcaption>
    </figure>
  );
}
