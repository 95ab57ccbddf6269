import { clearRecord, type Verdict } from "../../actions/resumable";
import type { ResumeRecords as Answer } from "../../api.gen";
import { sp } from "../../i18n/settingspages";
import { when } from "../../lib/format";
import { st } from "../../i18n/slicing";
import { me } from "../../live/live";
import { useRead } from "../../live/read";
import { Act } from "../../parts/act";

/** The programs that were seen to resume or to start over: the user's, or all for an administrator. */
export function ResumeRecords() {
  const who = me.value;
  return who && who.role !== "viewer" ? <RecordList user={who.role === "admin" ? "" : who.user} /> : null;
}

function RecordList({ user }: { user: string }) {
  const { answer, again } = useRead<Answer>(`/api/resumable${user && `?user=${encodeURIComponent(user)}`}`, 30_000);
  if (!answer) return null;
  return (
    <section class="box" id="resume-records">
      <header><h2>{st("records")}</h2></header>
      <p class="muted small">{st("records.what")}</p>
      {!answer.records?.length ? <p class="muted">{st("records.none")}</p> : (
        <div class="scrolls" tabIndex={0} role="region" aria-label={st("records")}>
          <table>
            <thead><tr>{!user && <th>{sp("limits.person")}</th>}<th>{st("records.program")}</th><th>{st("records.verdict")}</th><th class="more">{st("records.seen")}</th><th><span class="unseen">{st("record.clear")}</span></th></tr></thead>
            <tbody>
              {answer.records.map((r) => (
                <tr key={r.experiment}>
                  {!user && <td>{r.user}</td>}
                  <td><code>{r.program}</code></td>
                  <td class={r.verdict === "resumed" ? "good" : "warn"}>{st(`verdict.${r.verdict as Verdict}`)}</td>
                  <td class="more"><a href={`/runs/${r.experiment}`}>#{r.experiment}</a> <span class="muted">{when(r.at)}</span></td>
                  <td class="end"><Act class="bare" run={() => clearRecord(r.experiment, r.verdict as Verdict).then(again)}>{st("record.clear")}</Act></td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}
