import "../../base";
import { place } from "../../lib/router";
import { me } from "../../live/live";
import { Skeleton } from "../../parts/skeleton";
import { List } from "./list";
import { Reader } from "./reader";
import { NewReport, SavedReport } from "./start";

/** Routes /reports, /reports/new, /reports/ID and /reports/ID/edit. */
export default function Reports({ args: [rest = ""] }: { args: string[] }) {
  const [, id, edit] = rest.split("/");
  if (!me.value) return <Skeleton rows={6} />; // drafts are per user
  if (!id) return <List />;
  if (id === "new") return <NewReport query={place.value.searchParams} />;
  return edit ? <SavedReport id={id} /> : <Reader id={id} />;
}
