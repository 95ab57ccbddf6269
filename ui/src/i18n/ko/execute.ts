import type { execute as en } from "../en/execute";

export const execute = {
  "execute.warnings": "경고",
  "execute.add": "대기열에 추가",
  "execute.keys.write": "Config 편집",
  "execute.cpu": "CPU만",
  "execute.gpus": "GPU {n}개",
} satisfies Record<keyof typeof en, string>;
