import type { JSX } from "preact";

/** One choice of a Select. */
export type Option<T extends string> = readonly [value: T, text: string];

interface Props<T extends string> {
  options: readonly Option<T>[];
  /** The current value if onChange is set, and otherwise the initial value of a form field. */
  value: T;
  onChange?: (value: T) => void;
  /** The accessible name. Omit it inside a label element. */
  label?: string;
  name?: string;
  disabled?: boolean;
}

/** Select chooses one of several values. A value that is not among the options is added to them. */
export function Select<T extends string>({ options, value, onChange, label, name, disabled }: Props<T>): JSX.Element {
  // Without a matching option, the browser would select the first, and the form would submit that.
  const all = options.some(([v]) => v === value) ? options : [...options, [value, value] as const];
  return (
    <select name={name} aria-label={label} disabled={disabled} value={onChange && value} onChange={(e) => onChange?.(e.currentTarget.value as T)}>
      {all.map(([v, text]) => <option key={v} value={v} {...(!onChange && { defaultSelected: v === value })}>{text}</option>)}
    </select>
  );
}
