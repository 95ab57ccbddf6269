import { signal, type ReadonlySignal } from "@preact/signals";

function watch(query: string): ReadonlySignal<boolean> {
  const list = matchMedia(query);
  const s = signal(list.matches);
  list.addEventListener("change", () => (s.value = list.matches));
  return s;
}

/** Whether the window is as narrow as a phone, as in the styles. */
export const narrow = watch("(max-width: 640px)");

/** Whether the window is too narrow for a table with many columns, as on a small laptop. */
export const medium = watch("(max-width: 1200px)");
