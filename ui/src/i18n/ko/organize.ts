import type { organize as en } from "../en/organize";

export const organize = {
  "organize.rename": "이름 바꾸기",
  "organize.name": "새 이름",
  "organize.renamed": "이름을 바꿨습니다",
  "organize.move": "다른 프로젝트로 옮기기",
  "organize.move.yes": "옮기기",
  "organize.project": "프로젝트",
  "organize.move.help": "프로젝트를 고르거나 새 프로젝트의 이름을 입력하세요. 스윕은 한꺼번에만 옮길 수 있습니다.",
  "organize.moved": "실험 {n}개를 {project} 프로젝트로 옮겼습니다",
} satisfies Record<keyof typeof en, string>;
