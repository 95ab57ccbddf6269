import type { Signal } from "@preact/signals";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { rt } from "../i18n/results";
import type { Line } from "./data";
import { Sign } from "./readout";

/** One line of a legend. A line with a numeric ID is a run, and links to its page. */
export interface Entry extends Pick<Line, "id" | "name" | "color"> {
  note?: string;
}

interface Props {
  entries: readonly Entry[];
  lit?: Signal<Line["id"] | null> | undefined;
  /** The number of entries shown until the user asks for all. */
  most?: number;
}

/** Legend names the lines of charts. Hovering or focusing an entry highlights its line. */
export function Legend({ entries, lit, most = Infinity }: Props): JSX.Element {
  const [all, expand] = useState(false);
  const light = (id: Line["id"] | null) => (): void => void (lit && (lit.value = id));
  return (
    <ul class="legend names" aria-label={rt("legend")}>
      {entries.slice(0, all ? Infinity : most).map((e) => (
        <li key={e.id} class={lit?.value === e.id ? "lit" : ""} title={e.name} onPointerEnter={light(e.id)} onPointerLeave={light(null)} onFocusIn={light(e.id)} onFocusOut={light(null)}>
          <Sign color={e.color} />
          {typeof e.id === "number" ? <a class="name clip" href={`/runs/${e.id}`}>{e.name}</a> : <span class="clip">{e.name}</span>}
          {e.note && <> <span class="muted note">{e.note}</span></>}
        </li>
      ))}
      {entries.length > most && <li><button type="button" class="link" aria-expanded={all} onClick={() => expand(!all)}>{all ? rt("legend.fewer") : rt("legend.more", { n: entries.length })}</button></li>}
    </ul>
  );
}
