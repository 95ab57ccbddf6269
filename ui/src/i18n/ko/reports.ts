import type { reports as en } from "../en/reports";

export const reports = {
} satisfies Record<keyof typeof en, string>;
