import type { Message } from "../api.gen";

/** The kinds of message on which a page acts. */
export type Cause = "no_agent" | "kit_refuses" | "other_tool" | "several_best" | "late_report";

/** Decodes messages by their exact codes, as message.Causes does on the server. */
const causes: Partial<Record<string, Cause>> = {
  "config.command_outside_block": "kit_refuses",
  "config.no_agent": "no_agent",
  "config.of_another_tool": "other_tool",
  "kit.missing": "kit_refuses",
  "kit.unknown": "kit_refuses",
  "pick.several": "several_best",
  "state.attempt_already": "late_report",
  "state.attempt_ended": "late_report",
  "state.attempt_ended_as": "late_report",
  "state.checkpoint_of_ended_attempt": "late_report",
  "state.results_of_ended_attempt": "late_report",
};

/** Whether a message, or one among its arguments, has a cause. */
export function hasCause(message: Message | undefined, cause: Cause): boolean {
  if (typeof message !== "object" || message === null) return false;
  const inner = Object.values(message.args ?? {}).flat() as Message[];
  return causes[message.code] === cause || inner.some((m) => hasCause(m, cause));
}
