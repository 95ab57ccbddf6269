import "../../base";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { FinderProps } from "../../app/finder";
import type { Page } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { Badge } from "../../parts/badge";
import { useFound, type Found } from "./sources";

/**
 * The result list below the Ctrl+K field. The focus stays in the field; the arrow keys select, and
 * Enter opens.
 */
export default function Results({ text, field, entered, close, pages }: FinderProps & { pages: readonly Page[] }) {
  const { found, settled } = useFound(text, pages);
  // Track the selection by key, so that a late response does not change what Enter does.
  const [chosen, choose] = useState({ text, key: "" });
  const picked = chosen.text === text ? found.findIndex((x) => x.key === chosen.key) : -1;
  const at = Math.max(0, picked);
  const run = (x: Found) => {
    close();
    setTimeout(x.run); // after the dialog has restored the focus
  };

  useLayoutEffect(() => {
    const input = field.current!;
    const move = (e: KeyboardEvent) => {
      const by = { ArrowDown: 1, ArrowUp: -1 }[e.key];
      if (!by || e.isComposing || !found.length) return;
      e.preventDefault();
      choose({ text, key: found.at((at + by) % found.length)!.key });
    };
    if (found.length) input.setAttribute("aria-activedescendant", `found-${at}`);
    else input.removeAttribute("aria-activedescendant");
    input.addEventListener("keydown", move);
    return () => input.removeEventListener("keydown", move);
  });
  useLayoutEffect(() => document.getElementById(`found-${at}`)?.scrollIntoView({ block: "nearest" }), [at, text]);
  useEffect(() => {
    if (entered && (settled || picked >= 0) && found[at]) run(found[at]);
  }, [entered, settled]);

  return (
    <ul id="found" role="listbox" tabIndex={0} aria-label={t("find.results")} aria-busy={!settled} onFocus={() => field.current!.focus()}>
      {found.map((x, i) => (
        <li key={x.key} id={`found-${i}`} role="option" aria-selected={i === at} onPointerMove={() => i !== at && choose({ text, key: x.key })} onClick={() => run(x)}>
          <span class="muted kind">{x.kind !== "more" && t(`find.kind.${x.kind}`)}</span>
          <span class="clip">{x.name} {x.detail && <span class="muted small">{x.detail}</span>}</span>
          {x.status && <Badge status={x.status} />}
          {x.keys && <span class="keys">{x.keys.split(" ").map((k) => <kbd key={k}>{k}</kbd>)}</span>}
        </li>
      ))}
    </ul>
  );
}
