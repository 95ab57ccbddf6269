import type { check as english } from "../en/check";

export const check = {
  "title": "검사",
  "what": "대기열을 쓰지 않고 각 머신과 유휴 NVIDIA GPU에서 테스트 실험을 실행하고, 시스템 설정, 인증서, 계정을 검사합니다.",
  "run": "검사 실행",
  "running": "검사 중…",
  "result": "결과",
  "check": "항목",
  "details": "내용",
  "passed": "통과",
  "warning": "경고",
  "failed": "실패",
  "skipped": "건너뜀",
  "test job": "테스트 실험",
  "shared memory": "공유 메모리",
  "locked memory": "잠긴 메모리",
  "certificate": "인증서",
  "binary": "바이너리",
  "accounts": "계정",
  "scheduling": "스케줄링",
} satisfies Record<keyof typeof english, string>;
