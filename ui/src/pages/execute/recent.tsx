import type { JSX } from "preact";
import type { Experiment, Queue } from "../../api.gen";
import { et } from "../../i18n/execute";
import { age } from "../../lib/format";
import { shownName } from "../../lib/label";
import { experiments } from "../../live/live";
import { useRead } from "../../live/read";
import { Badge, shownStatus } from "../../parts/badge";
import { Skeleton } from "../../parts/skeleton";

const most = 8;

/** The user's latest submissions, each represented by its newest experiment. A click clones one. */
export function Recent({ user, queued }: { user: string; queued: number | undefined }): JSX.Element {
  const { answer } = useRead<Queue>(`/api/queue?limit=200&user=${encodeURIComponent(user)}`, 0, [queued]);
  const submissions = [...Map.groupBy(answer?.experiments ?? [], (e) => e.sweep ?? e.id)].slice(0, most);
  const row = (id: number, members: Experiment[]): JSX.Element => {
    const e = experiments.value.get(members[0]!.id) ?? members[0]!;
    return (
      <li key={id}>
        <a class="name" href={`/execute?from=${e.id}&whole=1`} title={et("recent.what")}>
          <span class="clip">{e.sweep ? et("recent.sweep", { id }) : `#${id} ${shownName(e)}`}</span>
          {!e.sweep && <Badge status={shownStatus(e)} bare />}
          <span class="muted small clip">{e.project} · {age(e.created_at)}</span>
        </a>
      </li>
    );
  };
  return (
    <section class="recent" aria-labelledby="execute-recent">
      <h2 id="execute-recent">{et("recent")}</h2>
      {!answer ? <Skeleton /> : submissions.length ? <ul>{submissions.map(([id, members]) => row(id, members))}</ul> : <p class="muted">{et("recent.none")}</p>}
    </section>
  );
}
