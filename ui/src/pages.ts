import type { Page } from "./app/frame";

/** All pages, the only table of them, in the order of the navigation. */
export const pages: readonly Page[] = [
  { path: /^\/home$/, first: true, load: () => import("./pages/home/home"), nav: { href: "/home", within: /^\/home$/, text: "nav.home", icon: "home", key: "m" } },
  { path: /^\/$/, first: true, load: () => import("./pages/cluster/cluster"), nav: { href: "/", within: /^\/(timeline|storage)?$/, text: "nav.cluster", icon: "cluster", key: "c" } },
  { path: /^\/timeline$/, load: () => import("./pages/timeline/timeline") },
  { path: /^\/storage$/, load: () => import("./pages/storage/storage") },
  { path: /^\/queue$/, load: () => import("./pages/queue/queue"), nav: { href: "/queue", within: /^\/(queue|runs)/, text: "nav.queue", icon: "queue", key: "q" } },
  { path: /^\/execute$/, load: () => import("./pages/execute/execute"), nav: { href: "/execute", within: /^\/execute/, text: "nav.execute", icon: "execute", key: "e" } },
  { path: /^\/runs\/(\d+)$/, load: () => import("./pages/run/run") },
  { path: /^\/projects$/, load: () => import("./pages/projects/projects"), nav: { href: "/projects", within: /^\/(projects|compare)/, text: "nav.projects", icon: "projects", key: "p" } },
  { path: /^\/projects\/(.+)$/, load: () => import("./pages/projects/project") },
  { path: /^\/compare$/, load: () => import("./pages/projects/compare") },
  { path: /^\/reports((?:\/new|\/\d+(?:\/edit)?)?)$/, load: () => import("./pages/reports/reports"), nav: { href: "/reports", within: /^\/reports/, text: "nav.reports", icon: "report", key: "r" } },
  { path: /^\/datasets$/, load: () => import("./pages/datasets/datasets"), nav: { href: "/datasets", within: /^\/datasets/, text: "nav.datasets", icon: "dataset", key: "d" } },
  { path: /^\/usage$/, load: () => import("./pages/usage/usage"), nav: { href: "/usage", within: /^\/usage/, text: "usage", icon: "usage", key: "u" } },
  { path: /^\/settings(?:\/(\w+))?$/, load: () => import("./pages/settings/settings"), nav: { href: "/settings", within: /^\/(settings|add-machine)/, text: "nav.settings", icon: "settings", key: "s" } },
  { path: /^\/help(?:\/([\w-]+))?$/, load: () => import("./pages/help/help"), nav: { href: "/help", within: /^\/help/, text: "nav.help", icon: "help", key: "h" } },
  { path: /^\/add-machine$/, load: () => import("./pages/settings/add-machine") },
];
