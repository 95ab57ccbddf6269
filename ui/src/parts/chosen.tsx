import type { ChosenFile } from "../api.gen";
import { Said } from "./said";

/** The files that cvlab selected from earlier runs, each with the reason. */
export function ChosenFiles({ list }: { list: readonly ChosenFile[] }) {
  return (
    <div class="chosen-files">
      {list.map((f) => (
        <p key={f.name}>
          <code>{f.name}</code> ← <a href={`/runs/${f.experiment}`}>#{f.experiment}</a> <code>{f.source ?? f.path}</code>
          <br /><span class="muted"><Said of={f} field="reason" /></span>
        </p>
      ))}
    </div>
  );
}
