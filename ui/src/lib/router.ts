import { signal } from "@preact/signals";

/** Addresses of earlier releases, and where their content is now. */
const moved: Record<string, string> = {
  "/settings/people": "/settings/users",
  "/settings/limits": "/settings/users",
  "/settings/machines": "/?details=1",
};

/** Returns the browser's address, after redirecting one that has moved. */
function current(): URL {
  const url = new URL(moved[location.pathname] ?? location.href, location.href);
  if (url.searchParams.get("tab") === "charts") url.searchParams.delete("tab");
  if (url.href !== location.href) history.replaceState(history.state, "", url);
  return url;
}

/** Where the browser is. The URL is the state: what a reload or a colleague should see again stands in it. */
export const place = signal(current());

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
  place.value = current();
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
  addEventListener("popstate", () => (place.value = current()));
  addEventListener("click", (e) => {
    const link = (e.target as Element).closest?.("a");
    if (!link || e.defaultPrevented || e.button !== 0 || e.metaKey || e.ctrlKey || e.shiftKey || e.altKey) return;
    if (link.origin !== location.origin || link.target || link.hasAttribute("download") || link.pathname.startsWith("/api/")) return;
    e.preventDefault();
    go(link.href);
  });
}
