import type { execute as en } from "../en/execute";

export const execute = {
  "execute.device.any": "GPU 자동 배정",
  "execute.warnings": "경고",
  "execute.add": "대기열에 추가",
  "execute.keys.write": "Config 편집",
} satisfies Record<keyof typeof en, string>;
