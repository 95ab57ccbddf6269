/** What people see of a run or sweep: its name, or its script and parameters if it has none. */
export const shownName = (x: { name: string; label?: string }): string => x.label || x.name;
