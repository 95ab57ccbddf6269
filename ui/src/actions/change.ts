import { said, t } from "../i18n/i18n";
import { Refused, send } from "../lib/http";
import { toast, wrong } from "../parts/toast";
import type { Changed, Problem } from "../api.gen";

/** Changes something and tells the person what became of it; undefined when it did not happen. */
export async function change<T>(method: "POST" | "PATCH" | "DELETE", path: string, data?: unknown): Promise<T | undefined> {
  let told: (() => void) | undefined;
  try {
    return await send<T>(method, path, data, (snapshot) => (told ??= toast(t(snapshot ? "act.snapshot" : "act.waits"), { lasts: snapshot ? 3600 : 60 })));
  } catch (e) {
    reportFailure(e);
    return undefined;
  } finally {
    told?.();
  }
}

/** Shows why a request failed. */
export function reportFailure(e: unknown): void {
  if (!(e instanceof Refused)) wrong(t("act.silent"));
  else wrong([said(e.problem, e.problem.detail ? "detail" : "title"), said(e.problem, "hint")].filter(Boolean).join(" · "), e.problem.help);
}

/** Tells of the consequences of a change, for long enough to read them. */
export function warn(warnings: readonly Problem[] | null | undefined): void {
  for (const w of warnings ?? []) toast([said(w, "message"), said(w, "hint")].filter(Boolean).join(" · "), { lasts: 20 });
}

/** Does one thing to many experiments and gives those that were changed; the others are told. */
export async function bulk(action: string, ids: readonly number[], more: Record<string, unknown> = {}): Promise<number[] | undefined> {
  const answer = await change<Changed>("POST", "/api/queue/bulk", { action, ids, ...more });
  if (!answer) return undefined;
  if (answer.message) toast(said(answer, "message"));
  warn(answer.warnings);
  return answer.experiments ?? [];
}

/** What to send so that tags become others: only those that differ, since somebody else may add one at the same moment. */
export function retag(was: readonly string[] | null, wanted: readonly string[]): { add_tags: string[]; remove_tags: string[] } {
  const had = was ?? [];
  return { add_tags: wanted.filter((tag) => !had.includes(tag)), remove_tags: had.filter((tag) => !wanted.includes(tag)) };
}
