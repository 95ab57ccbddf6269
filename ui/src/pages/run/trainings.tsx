import type { JSX } from "preact";
import type { Detail, Training } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import { value } from "../../lib/format";
import { Flag } from "../../parts/result";
import { Said } from "../../parts/said";

type State = "running" | "finished" | "failed" | "killed" | "cut_off";

/** The table of a run's trainings, if it has several or its only one did not finish. */
export function Trainings({ run }: { run: Detail }): JSX.Element | null {
  if (!run.trainings) return null;
  const heads = ["#", rt("training.params"), t("state"), rt("training.result")];
  return (
    <section class="part trainings">
      <h2>{rt("training.all")}</h2>
      <table class="plain">
        <thead><tr>{heads.map((text) => <th key={text} scope="col">{text}</th>)}</tr></thead>
        <tbody>{run.trainings.map((x) => <Row key={x.number} of={x} />)}</tbody>
      </table>
    </section>
  );
}

function Row({ of }: { of: Training }): JSX.Element {
  return (
    <tr>
      <th scope="row">{of.number}</th>
      <td>{of.label}{of.log && <p class="small"><a href={`?tab=log&log=${encodeURIComponent(of.log)}`}>{of.log}</a></p>}</td>
      <td>
        {rt(`training.${of.state as State}`)}
        {of.problem && <p class="warn small"><Said of={of} field="problem" /></p>}
      </td>
      <td>{of.result ? <>{of.result.ranking.metric} <b>{value(of.result.value)}</b><Flag of={of.result} /></> : "–"}</td>
    </tr>
  );
}
