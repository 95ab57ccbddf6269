import { shell } from "./en/shell";
import { cluster } from "./en/cluster";
import { queue } from "./en/queue";
import { execute } from "./en/execute";
import { run } from "./en/run";
import { charts } from "./en/charts";
import { projects } from "./en/projects";
import { organize } from "./en/organize";
import { settings } from "./en/settings";
import { usage } from "./en/usage";
import { files } from "./en/files";
import { scheduling } from "./en/scheduling";
import { home } from "./en/home";
import { reports } from "./en/reports";
import { sweeps } from "./en/sweeps";
import { search } from "./en/search";

/** All strings of the web UI. Each area has its own file in en/ and in ko/. */
export const texts = {
  ...shell, ...cluster, ...queue, ...execute, ...run, ...charts, ...projects, ...organize, ...settings, ...usage, ...files, ...scheduling,
  ...home, ...reports, ...sweeps, ...search,
};
