import { Fragment, type JSX } from "preact";
import type { Input, ListedInput, Spec } from "../api.gen";
import { dt } from "../i18n/datasets";
import { Said } from "./said";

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

const ways = ["shipped", "data", "left"] as const;

/** The inputs of a submission as terms of a description list, one for each way. */
export function InputList({ list }: { list: readonly ListedInput[] }): JSX.Element {
  return (
    <>
      {ways.filter((way) => list.some((x) => x.way === way)).map((way) => (
        <Fragment key={way}>
          <dt>{dt(`way.${way}`)}</dt>
          <dd>
            <div>
              {list.filter((x) => x.way === way).map((x) => (x.dataset ? <Inputs key={x.sentence} list={[x.dataset]} /> : <p key={x.sentence}><Said of={x} field="sentence" /></p>))}
            </div>
          </dd>
        </Fragment>
      ))}
    </>
  );
}
