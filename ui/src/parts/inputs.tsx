import type { JSX } from "preact";
import type { Input, Spec } from "../api.gen";
import { dt } from "../i18n/datasets";

/** Returns a spec's datasets or its environment snapshots. */
export const inputsOf = (spec: Spec, kind: "dataset" | "environment"): Input[] => (spec.inputs ?? []).filter((x) => x.kind === kind);

/** The dataset versions or environment snapshots of a run, each linked to the machines that hold it. */
export function Inputs({ list }: { list: readonly Input[] }): JSX.Element {
  return (
    <div>
      {list.map((x) => (
        <p key={x.tree + x.path} data-input={x.kind}>
          <a href={`/datasets?${new URLSearchParams({ find: x.dataset || x.tree })}`}>{x.dataset || <code>{x.tree.slice(0, 12)}</code>}</a>
          {x.subdirectory && <> <code>{x.subdirectory}/</code></>}
          {!!x.version && ` · ${dt("version", { n: x.version })}`}
          {x.path && !x.hub && <> → <code>{x.path}</code></>}
        </p>
      ))}
    </div>
  );
}
