import type { JSX } from "preact";
import type { ResultRow } from "../../api.gen";
import { language } from "../../i18n/i18n";
import { rt } from "../../i18n/results";
import type { PartKind } from "../../parts/comparison";

const kinds: readonly PartKind[] = ["code", "packages", "data", "image"];

/**
 * Returns two runs whose fingerprints of a part differ, or null. Unless `certain`, one of them may
 * be unknown. The rule is that of ui/analysis/setup.go, for groups that only the page knows.
 */
function pairOf(rows: readonly ResultRow[], kind: PartKind, certain: boolean): [number, number] | null {
  const of = (e: ResultRow): string => e.setup?.[kind] ?? "";
  const compared = certain ? rows.filter((e) => of(e) && !of(e).startsWith("?")) : rows;
  const other = compared.find((e) => of(e) !== of(compared[0]!));
  return other ? [Math.min(compared[0]!.id, other.id), Math.max(compared[0]!.id, other.id)] : null;
}

/** Returns the parts in which runs differ. */
export const mixedParts = (rows: readonly ResultRow[]): PartKind[] => kinds.filter((kind) => pairOf(rows, kind, true));

const namesOf = (parts: readonly string[]): string => new Intl.ListFormat(language.value).format(parts.map((kind) => rt(`part.${kind as PartKind}`).toLowerCase()));

/** Marks a mean over runs that differ in some parts. */
export function MixedMark({ parts }: { parts: readonly string[] | null | undefined }): JSX.Element | null {
  return parts?.length ? <span class="warn small">{rt("mixed.mark", { parts: namesOf(parts) })}</span> : null;
}

/** Says if the runs within any of the groups differ, or may differ, and links to an example. */
export function MixedNote({ groups }: { groups: readonly (readonly ResultRow[])[] }): JSX.Element | null {
  for (const certain of [true, false]) {
    const pairs = kinds.map((kind) => groups.map((rows) => pairOf(rows, kind, certain)).find(Boolean));
    const [a, b] = pairs.find(Boolean) ?? [];
    if (a && b) {
      const parts = namesOf(kinds.filter((_, i) => pairs[i]));
      return <p class="remark warn mixed" role="status">{rt(certain ? "mixed" : "mixed.maybe", { parts })} <a href={`/compare?id=${a},${b}`}>{rt("mixed.see", { a, b })}</a></p>;
    }
  }
  return null;
}
