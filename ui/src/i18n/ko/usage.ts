import type { usage as en } from "../en/usage";

export const usage = {
  "usage": "사용량",
  "usage.group": "그룹화",
  "usage.person": "사용자별",
  "usage.project": "프로젝트별",
  "usage.runs": "실험",
  "usage.failed": "실패한 시도",
  "usage.hours": "GPU 시간",
  "usage.share": "비율",
  "usage.idle": "유휴",
  "usage.idle.what": "GPU를 할당받고 사용하지 않은 시간",
  "usage.unknown": "알 수 없음",
  "usage.unknown.what": "이 GPU의 사용률은 측정되지 않았습니다",
  "usage.waited": "평균 대기",
  "usage.outside": "대기열 밖",
  "usage.outside.what": "GPU 시간 중 대기열 밖 프로세스가 쓴 시간입니다. 드라이버가 프로세스별 사용률을 알려 주지 않으면 추정치입니다.",
  "usage.run": "{hours} GPU 시간",
  "usage.run.idle": "{hours} GPU 시간, 그중 {idle} 시간은 유휴",
  "usage.csv": "전체 기간 다운로드 (CSV)",
  "usage.none": "아직 실행된 실험이 없습니다",
  "usage.how": "GPU 두 개를 한 시간 쓰면 2 GPU 시간입니다. 실행 중인 실험은 지금까지의 시간을 셉니다. 날짜와 달은 UTC 자정에 바뀝니다.",
} satisfies Record<keyof typeof en, string>;
