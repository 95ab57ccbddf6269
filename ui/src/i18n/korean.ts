import type { texts as english } from "./english";
import { shell } from "./ko/shell";
import { cluster } from "./ko/cluster";
import { queue } from "./ko/queue";
import { execute } from "./ko/execute";
import { run } from "./ko/run";
import { charts } from "./ko/charts";
import { projects } from "./ko/projects";
import { organize } from "./ko/organize";
import { settings } from "./ko/settings";
import { usage } from "./ko/usage";
import { files } from "./ko/files";
import { scheduling } from "./ko/scheduling";
import { home } from "./ko/home";
import { reports } from "./ko/reports";
import { sweeps } from "./ko/sweeps";
import { search } from "./ko/search";

/** The English strings define the type, so a missing Korean string is a compile error. */
export const texts = {
  ...shell, ...cluster, ...queue, ...execute, ...run, ...charts, ...projects, ...organize, ...settings, ...usage, ...files, ...scheduling,
  ...home, ...reports, ...sweeps, ...search,
} satisfies Record<keyof typeof english, string>;
