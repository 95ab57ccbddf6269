import type { media as en } from "../en/media";

export const media = {
} satisfies Record<keyof typeof en, string>;
