// A draft is unsent text that the browser stores. It may contain keys, so it ends when its user
// signs out or another one signs in. It survives an expired session.

/** Matches the storage keys of drafts, and ownerKey. The sign-in page's script has a copy. */
const draftKey = /^(drafts?|report draft|notes)( |$)/;
const ownerKey = "draft owner";

/** The storage key of a user's draft of one kind, or the prefix of those keys. */
export const keyOf = (kind: "draft" | "drafts" | "report draft" | "notes", user: string): string =>
  `${kind} ${kind === "notes" ? user : JSON.stringify(user)}`;

let owner: string | null = null;

/** Deletes the stored drafts, except for those whose keys start with one of the prefixes. */
export function endDrafts(prefixes: readonly string[] = []): void {
  try {
    for (const key of Object.keys(localStorage)) {
      if (draftKey.test(key) && !prefixes.some((prefix) => `${key} `.startsWith(`${prefix} `))) localStorage.removeItem(key);
    }
  } catch { /* without storage there is nothing to delete */ }
}

/** Deletes all drafts but those of the user who is signed in. Earlier releases stored some without an owner. */
export function adoptDrafts(user: string): void {
  endDrafts([ownerKey, keyOf("draft", user), keyOf("drafts", user), keyOf("report draft", user), keyOf("notes", user)]);
  try {
    localStorage.setItem(ownerKey, user);
    owner = user;
  } catch { /* full or forbidden */ }
}

/** Whether this page's user has signed out, or was replaced by another one. */
export const ownerLeft = (): boolean => owner !== null && localStorage.getItem(ownerKey) !== owner;

// Other tabs, and the pages that Back restores, have the drafts in memory.
const discard = () => ownerLeft() && location.reload();
addEventListener("storage", (e) => e.key === ownerKey && discard());
addEventListener("pageshow", discard);
