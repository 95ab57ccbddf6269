import type { home as en } from "../en/home";

export const home = {
} satisfies Record<keyof typeof en, string>;
