import { useEffect, useMemo, useState } from "preact/hooks";
import type { ResultTable } from "../../api.gen";
import { readSettings, type Setting } from "../../charts/parallel";
import { get } from "../../lib/http";
import { place } from "../../lib/router";
import { goalOf, partsOf } from "./values";

/** The parts of the URL that name columns, with the IDs that the columns have now. */
interface Named {
  columns: readonly string[] | undefined;
  sort: string | undefined;
  axes: Record<string, Setting>;
}

/**
 * Reads the columns, sort order and axes from the URL. A saved view may use the name that an
 * earlier release gave a metric, so the server resolves every name that no run has. The URL stays
 * as it is, because it identifies the saved view.
 */
export function useNamed(scope: string, results: ResultTable | null): Named {
  const [columns = null, sort = null, axes = null] = ["columns", "sort", "axes"].map((name) => place.value.searchParams.get(name));
  const listed = columns?.split(" ").map(decodeURIComponent);
  const settings = readSettings(axes);
  const names = new Set([...(listed ?? []), sort?.replace(/^-/, "") ?? "", ...Object.keys(settings)].flatMap((id) => partsOf(id)?.name ?? []));
  const runs = results?.runs ?? [];
  const unknown = runs.length === 0 ? "" : [...names].filter((name) => !runs.some((e) => Object.hasOwn(e.metrics, name))).map((name) => `&resolve=${encodeURIComponent(name)}`).join("");
  const [resolved, set] = useState<ReadonlyMap<string, string>>(new Map());
  useEffect(() => {
    if (!unknown) return void (resolved.size > 0 && set(new Map()));
    const stop = new AbortController();
    // On an error, the table's own request reports it.
    get<ResultTable>(`/api/results?${scope}&limit=1${unknown}`, stop.signal).then((r) => set(new Map(Object.entries(r.resolved ?? {}))), () => {});
    return () => stop.abort();
  }, [scope, unknown]);

  const ranking = results?.ranking;
  return useMemo(() => {
    const current = (id: string): string => {
      const parts = partsOf(id);
      if (!parts) return id;
      const name = resolved.get(parts.name) ?? parts.name;
      return parts.how === "at" && name === ranking?.metric ? goalOf(ranking) : `${parts.how}:${name}`;
    };
    return {
      columns: listed && [...new Set(listed.map(current))],
      sort: sort?.replace(/[^-].*/s, current),
      axes: Object.fromEntries(Object.entries(settings).map(([id, s]) => [current(id), s])),
    };
  }, [columns, sort, axes, resolved, goalOf(ranking)]);
}
