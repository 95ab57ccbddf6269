import "../../base";
import type { Timeline as Answer } from "../../api.gen";
import { Head } from "../../app/frame";
import { t } from "../../i18n/i18n";
import { useRead } from "../../live/read";
import { Empty } from "../../parts/empty";
import { Refusal } from "../../parts/said";
import { Skeleton } from "../../parts/skeleton";
import { Lanes } from "./lanes";
import { Reservations } from "./reservations";

/** The timeline page: the current and next users of each GPU, and the reservations. */
export default function Timeline() {
  const { answer, error, again } = useRead<Answer>("/api/timeline", 3000);
  return (
    <>
      <Head title={t("timeline")} help="scheduling" />
      <div class="body outlook">
        {answer ? <><Lanes of={answer} /><Reservations list={answer.reservations ?? []} read={again} /></>
          : error ? <Empty title={<Refusal error={error} silent={t("charts.silent")} />} /> : <div class="loading"><Skeleton height={320} /><Skeleton height={96} /></div>}
      </div>
    </>
  );
}
