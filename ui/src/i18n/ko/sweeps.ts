import type { sweeps as en } from "../en/sweeps";

export const sweeps = {
} satisfies Record<keyof typeof en, string>;
