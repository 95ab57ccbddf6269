import { signal } from "@preact/signals";
import type { Dataset } from "../../api.gen";
import { change } from "../../actions/change";

/** Counts the changes made from this tab, so that the page reloads its list at once. */
export const changes = signal(0);

/** Returns the URL of a dataset, or of one of its actions. */
export function urlOf(d: Dataset, action = "", query: Record<string, string> = {}): string {
  return `/api/datasets/${encodeURIComponent(d.name)}${action && `/${action}`}?${new URLSearchParams({ owner: d.owner, ...query })}`;
}

/** Sends a change and reloads the list. It returns undefined if the change was refused. */
export async function modify<T>(method: "POST" | "DELETE", url: string, data?: unknown): Promise<T | undefined> {
  const response = await change<T>(method, url, data);
  changes.value++;
  return response;
}
