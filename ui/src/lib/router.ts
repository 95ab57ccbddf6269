import { signal } from "@preact/signals";

/** Where the browser is. The URL is the state: what a reload or a colleague should see again stands in it. */
export const place = signal(new URL(location.href));

const fresh = () => Math.random().toString(36).slice(2);

/** Names the entry of the browser's history that is shown. It stays the same when Back or a reload leads to it again. */
export function entry(): string {
  if (typeof history.state !== "string") history.replaceState(fresh(), "");
  return history.state as string;
}

/** Goes to a path of these pages; replace keeps the history as it is, for filters that change with each key. */
export function go(to: string, replace = false): void {
  const next = new URL(to, location.href);
  if (replace) history.replaceState(entry(), "", next);
  else history.pushState(fresh(), "", next);
  place.value = new URL(location.href);
}

/** Sets or removes (null, "") parameters of the query. */
export function setQuery(changes: Record<string, string | null>, replace = true): void {
  const next = new URL(place.value);
  for (const [name, value] of Object.entries(changes)) {
    if (value) next.searchParams.set(name, value);
    else next.searchParams.delete(name);
  }
  go(next.href, replace);
}

/** Follows links and the browser's own buttons; called once. */
export function listen(): void {
  addEventListener("popstate", () => (place.value = new URL(location.href)));
  addEventListener("click", (e) => {
    const link = (e.target as Element).closest?.("a");
    if (!link || e.defaultPrevented || e.button !== 0 || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey) return;
    if (link.origin !== location.origin || link.target || link.hasAttribute("download") || link.pathname.startsWith("/api/")) return;
    e.preventDefault();
    go(link.href);
  });
}
