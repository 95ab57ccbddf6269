import type { ComponentChildren } from "preact";
import { et } from "../../i18n/execute";
import { number } from "../../lib/format";
import { Command } from "../../parts/copy";
import { Icon } from "../../parts/icon";
import { Said } from "../../parts/said";
import { closeOrigin, originTitle, revise, type Origin } from "./draft";

function Drop({ label, run }: { label: string; run: () => void }) {
  return <button type="button" class="bare" aria-label={label} title={label} onClick={run}><Icon name="close" size={12} /></button>;
}

function Line({ title, children }: { title: string; children: ComponentChildren }) {
  return <><dt>{title}</dt><dd>{children}</dd></>;
}

/** The data that a clone inherits from its experiment, besides the text in the editor. */
export function Kept({ from, name }: { from: Origin; name: string | undefined }) {
  const env = from.env ?? [];
  const secrets = (from.secrets ?? []).join(", ");
  const unknown = (from.unknown ?? []).join(", ");
  const other = new URLSearchParams([["from", `${from.id}`], ...from.sets.map((s) => ["set", s]), ...(from.whole ? [] : [["whole", "1"]])]);
  const title = originTitle(from);
  return (
    <section class="origin" aria-label={title}>
      <div class="row">
        <h2><a href={`/runs/${from.id}`}>{from.whole && from.sweep ? et("clone.sweep", { id: from.sweep }) : title}</a></h2>
        <span class="muted space">{et(from.continues ? "continue.text" : "clone.text")}</span>
        {from.sweep !== null && !from.continues && <a href={`/execute?${other}`}>{from.whole ? et("clone.one", { id: from.id }) : et("clone.whole", { n: number(from.count) })}</a>}
        <Drop label={et("clone.close", { id: from.id })} run={closeOrigin} />
      </div>
      <dl>
        {name && <Line title={et("name")}>{name}<Drop label={et("clone.name.drop")} run={() => revise({ name: "" })} /></Line>}
        {from.sets.length > 0 && (
          <Line title={et("clone.changed")}>
            {from.sets.map((s) => <code key={s}>{s}</code>)}
            {unknown && <span class="warn">{et("clone.unknown", { keys: unknown })}</span>}
          </Line>
        )}
        {from.code && (
          <Line title={et("clone.code")}>
            {from.code_summary ? <span><Said of={from} field="code_summary" /></span> : <span class="bad">{et("clone.code.gone")}</span>}
            <Drop label={et("clone.code.drop")} run={() => revise({ from: { ...from, code: "" } })} />
            <span class="muted">{et("clone.current")}</span>
            <Command text={`cvlab rerun ${from.id}${from.continues ? " --continue" : ""} --current`} />
          </Line>
        )}
        {env.length > 0 && (
          <Line title={et("clone.env")}>
            {!from.own ? <span class="warn">{et("clone.env.foreign", { names: env.join(", "), user: from.user })}</span> : env.map((key) => (
              <span key={key} class="badge"><code>{key}</code><Drop label={et("clone.env.drop", { name: key })} run={() => revise({ from: { ...from, env: env.filter((x) => x !== key) } })} /></span>
            ))}
          </Line>
        )}
        {secrets && (
          <Line title={et("clone.secrets")}>
            <span class={from.own ? "" : "warn"}>{et(from.own ? "clone.secrets.own" : "clone.secrets.foreign", { keys: secrets, user: from.user })}</span>
          </Line>
        )}
      </dl>
    </section>
  );
}
