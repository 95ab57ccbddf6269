import type { files as en } from "../en/files";

export const files = {
  "files.delete": "파일 삭제…",
  "files.delete.sure": "이 실험들의 파일을 삭제할까요?",
  "files.delete.text": "실험 {n}개, {size}. 출력, 그래프, 체크포인트 등 모든 파일이 모든 머신에서 삭제되며 되돌릴 수 없습니다. Config와 결과는 남습니다.",
  "files.delete.shared": "다른 실험이 쓰지 않는 전송한 코드와 환경 스냅샷 {size}도 포함됩니다. 다시 실행하려면 새로 제출해야 합니다.",
  "files.delete.yes": "파일 삭제",
  "files.deleted": "실험 {n}개의 파일 {size} 삭제됨",
  "files.none": "파일이 없거나 아직 끝나지 않은 실험입니다",
  "files.expire": "{when} 삭제 예정",
  "files.expiring": "보관 기간이 끝나 {when}부터 실험 {n}개의 파일({size})이 삭제됩니다.",
  "files.keep": "파일 보관 기간",
  "files.keep.is": "{size} · {keep} 보관",
  "files.keep.how": "keep 태그를 붙인 실험의 파일은 영구 보관됩니다.",
  "files.keep.ask": "실험이 끝난 뒤 이 기간이 지나면 파일이 삭제됩니다. 빨라도 일주일 뒤입니다. 프로젝트에 목표 지표가 있으면 최고 기록 실험의 파일은 남고, keep 태그가 있는 실험의 파일도 남습니다.",
  "files.keep.days": "{n}일",
  "files.keep.forever": "영구",
  "files.keep.default": "기본값 ({keep})",
  "files.kept.best": "프로젝트 최고 기록이라 보관",
  "files.kept.tag": "태그가 있어 보관",
  "files.kept.imported": "가져온 실험이라 보관",
} satisfies Record<keyof typeof en, string>;
