import type { Ranking } from "../api.gen";
import { rt } from "../i18n/results";

/** GoalCaveats gives the reasons to doubt a guessed goal, if there are any, and links to the remedy. */
export function GoalCaveats({ of, look }: { of: Ranking | null | undefined; look: string }) {
  const reasons = [
    of?.fallback && rt("goal.fallback", { metric: of.metric }),
    of?.skipped && rt("goal.skipped", { metric: of.skipped }),
  ].filter(Boolean);
  return reasons.length > 0 ? <p class={`${look} warn caveats`}>{reasons.join(" ")} <a href="/help/results#the-goal">{rt("goal.help")}</a></p> : null;
}
