// Drawn on a grid of 16 with strokes of 1.5, so that they sit well beside text of 13 px.
const paths = {
  cluster: "M2.5 3.5h11v3.5h-11zM2.5 9h11v3.5h-11zM5 5.25h.01M5 10.75h.01",
  queue: "M2.5 4h11M2.5 8h11M2.5 12h7",
  execute: "M4.5 3v10l8-5z",
  projects: "M2.5 13.5v-11M2.5 13.5h11M5 10l3-3.5 2 2L13.5 4",
  report: "M3.5 2h9v12h-9zM6 5h4M6 11.5v-2M8 11.5v-3.5M10 11.5v-2.5",
  dataset: "M3 4c0-2.4 10-2.4 10 0s-10 2.4-10 0v8c0 2.4 10 2.4 10 0V4M3 8c0 2.4 10 2.4 10 0",
  usage: "M3.5 13.5V9M8 13.5v-11M12.5 13.5V6",
  settings: "M2.5 5h6M11.5 5h2M2.5 11h2M7.5 11h6M8.5 3.2h3v3.6h-3zM4.5 9.2h3v3.6h-3z",
  running: "M5 3.5v9l7-4.5z",
  pending: "M8 2.75a5.25 5.25 0 1 0 0 10.5a5.25 5.25 0 1 0 0-10.5M8 5.5V8l1.75 1.25",
  completed: "M3 8.5l3.25 3.25L13 5",
  failed: "M4 4l8 8M12 4l-8 8",
  cancelled: "M8 2.75a5.25 5.25 0 1 0 0 10.5a5.25 5.25 0 1 0 0-10.5M4.5 11.5l7-7",
  held: "M5.5 3.5v9M10.5 3.5v9",
  paused: "M8 2.25a5.75 5.75 0 1 0 0 11.5a5.75 5.75 0 1 0 0-11.5M6.5 6v4M9.5 6v4",
  stopped: "M4.5 4.5h7v7h-7z",
  home: "M2.5 7.5L8 2.5l5.5 5v6h-4v-4h-3v4h-4z",
  person: "M8 2.5a2.5 2.5 0 1 0 0 5a2.5 2.5 0 1 0 0-5M3 13.5c0-2.5 2.2-4 5-4s5 1.5 5 4",
  bell: "M3 11.5h10l-1.2-2V6.5a3.8 3.8 0 0 0-7.6 0v3zM6.8 13.8h2.4",
  stalled: "M4 2.5h8M4 13.5h8M5 2.5c0 5 6 6 6 11M11 2.5c0 5-6 6-6 11",
  grip: "M6 4h.01M10 4h.01M6 8h.01M10 8h.01M6 12h.01M10 12h.01",
  more: "M3.5 8h.01M8 8h.01M12.5 8h.01",
  close: "M4 4l8 8M12 4l-8 8",
  search: "M7 2.75a4.25 4.25 0 1 0 0 8.5a4.25 4.25 0 1 0 0-8.5M10.2 10.2l3.3 3.3",
  copy: "M5.5 5.5h8v8h-8zM3 10.5h-.5v-8h8V3",
  down: "M4 6l4 4 4-4",
  up: "M4 10l4-4 4 4",
  add: "M8 3v10M3 8h10",
  warning: "M8 2.5l6 11H2zM8 6.5v3M8 11.5h.01",
  keyboard: "M1.5 4h13v8h-13zM4 6.5h.01M6.7 6.5h.01M9.3 6.5h.01M12 6.5h.01M5 9.5h6",
  help: "M5.8 6a2.2 2.2 0 1 1 3.2 2c-.7.4-1 .8-1 1.6M8 12h.01",
  light: "M8 5a3 3 0 1 0 0 6a3 3 0 1 0 0-6M8 1.5v1M8 13.5v1M1.5 8h1M13.5 8h1M3.4 3.4l.7.7M11.9 11.9l.7.7M12.6 3.4l-.7.7M4.1 11.9l-.7.7",
  dark: "M13 9.5A5.5 5.5 0 1 1 6.5 3a4.5 4.5 0 0 0 6.5 6.5z",
  system: "M2.5 3h11v8h-11zM6 13.5h4",
  link: "M9 3h4v4M13 3L7.5 8.5M11 9.5v3.5H3V5h3.5",
};

export type IconName = keyof typeof paths;

/** A picture beside a word that says the same; by itself it is for nobody's ears. */
export function Icon({ name, size = 16 }: { name: IconName; size?: number }) {
  return (
    <svg width={size} height={size} viewBox="0 0 16 16" fill="none" stroke="currentColor" stroke-width="1.5" stroke-linecap="round" stroke-linejoin="round" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
