import { effect, signal, type Signal } from "@preact/signals";

/** A signal that this browser remembers under a name. What cannot be read or stored is forgotten without a word. */
export function kept<T>(name: string, initial: T): Signal<T> {
  return keepAs(name, signal(initial));
}

/** Like kept, for a signal that exists before its name is known. */
export function keepAs<T>(name: string, s: Signal<T>): Signal<T> {
  try {
    const text = localStorage.getItem(name);
    if (text !== null) s.value = JSON.parse(text) as T;
  } catch { /* somebody else's text, or no storage */ }
  let begun = false;
  effect(() => {
    const text = JSON.stringify(s.value);
    if (begun) {
      try {
        localStorage.setItem(name, text);
      } catch { /* full or forbidden */ }
    }
    begun = true;
  });
  return s;
}
