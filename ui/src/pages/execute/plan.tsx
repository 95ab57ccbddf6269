import type { JSX } from "preact";
import type { Error as Wrong, Preview, Problem, Proposal } from "../../api.gen";
import { dt } from "../../i18n/datasets";
import { et } from "../../i18n/execute";
import { t } from "../../i18n/i18n";
import { st } from "../../i18n/slicing";
import { hasCause } from "../../lib/causes";
import { bytes, duration, number } from "../../lib/format";
import { ChosenFiles } from "../../parts/chosen";
import { Command } from "../../parts/copy";
import { aboutRange, details } from "../../parts/estimate";
import { Icon } from "../../parts/icon";
import { Inputs, inputsOf } from "../../parts/inputs";
import { Said } from "../../parts/said";
import { SearchPreview } from "../../parts/search";
import { ReceivedSecrets } from "../../parts/secrets";
import { Skeleton } from "../../parts/skeleton";
import { requestedGPUs } from "../../parts/request";
import type { CommandLine } from "./command-line";
import type { Draft } from "./draft";

function Places({ list, go }: { list: readonly Problem[]; go: (line: number, column: number) => void }) {
  return (
    <ul class="places">
      {list.map((p, i) => (
        <li key={i}>
          {p.line > 0 && <button type="button" class="link" onClick={() => go(p.line, p.column)}>{et(p.column > 0 ? "place" : "line", { line: p.line, column: p.column })}{p.key && ` · ${p.key}`}</button>}
          <span><Said of={p} field="message" /></span>
          {p.hint && <span class="muted"><Said of={p} field="hint" /></span>}
        </li>
      ))}
    </ul>
  );
}

function Settings({ list }: { list: readonly string[] }) {
  return <ul class="muted">{list.map((line) => <li key={line}><code>{line}</code></li>)}</ul>;
}

const lacksAgent = (p: Problem) => hasCause(p.codes?.message, "no_agent");

/** The warnings of a plan that mean that cvlab-kit will fail to start. */
export function refusals(p: Preview | null): Problem[] {
  return (p?.warnings ?? []).filter((w) => lacksAgent(w) || hasCause(w.codes?.message, "kit_refuses"));
}

/**
 * A proposed fix that lets a config start. A node without a cvlab-kit checkout proposes nothing, so
 * fall back to the usual agent.
 */
function remedy(p: Preview, config: string): Proposal | null {
  if (hasCause(p.mistake?.codes?.message, "other_tool")) return null;
  if (p.proposal || !p.warnings?.some(lacksAgent) || config.trimStart().startsWith("{")) return p.proposal;
  const line = "agent: supervised";
  return { config: /^agent:/m.test(config) ? config.replace(/^agent:.*/m, line) : `${config.trimEnd()}\n${line}\n`, changes: [line] };
}

/** Formats a command with shell quoting. */
const shellLine = (words: readonly string[]) => words.map((w) => (/^[\w./:=@%+,-]+$/.test(w) ? w : `'${w.replaceAll("'", "'\\''")}'`)).join(" ");

/** The 1-based position of the command in a config. */
function commandAt(config: string): [line: number, column: number] {
  const lines = config.split("\n");
  const block = Math.max(0, lines.findIndex((line) => line.startsWith("cvlab:")));
  const at = Math.max(block, lines.findIndex((line, i) => i >= block && /\bcommand:/.test(line)));
  return [at + 1, lines[at]!.replace(/\]?\s*$/, "").length + 1];
}

/** Options that the "Each needs" line or the form already shows. */
const shownElsewhere = ["gpus", "gpu_memory", "nodes", "time_limit", "retries", "priority", "preemptible", "resumable", "search", "script", "datasets"];

function valueText(v: unknown): string {
  if (Array.isArray(v)) return v.map(valueText).join(", ");
  return v !== null && typeof v === "object" ? Object.entries(v).map(([key, x]) => `${key}=${valueText(x)}`).join(", ") : String(v);
}

/** When the experiments of a plan would start. It is shown beside the submit button. */
export function Start({ plan: p }: { plan: Preview | null }): JSX.Element {
  if (!p?.fits || p.mistake || refusals(p).length) return <div class="start" />;
  const { now, on, expected_start: expected } = p.fits;
  const places = (on ?? []).map((f) => f.name + (f.gpus?.length ? `:${f.gpus.join(",")}` : "")).join(", ");
  return (
    <div class="start" aria-live="polite">
      {now > 0 && <p class="clip"><b class="good">{et(now < p.count ? "fits" : now > 1 ? "start.all" : "start.now", { n: number(now) })}</b>{places && <span class="muted"> · {et("fits.on", { places })}</span>}</p>}
      {now < p.count && <p id="execute-start" title={details(expected)}><b class={now ? "" : "warn"}>{st(now ? "start.next" : "start.first", { time: aboutRange(expected) })}</b></p>}
    </div>
  );
}

interface Props {
  plan: Preview | null;
  wrong: Wrong | null;
  draft: Draft;
  /** The draft's text as a command, if it is one. */
  line: CommandLine | null;
  /** Set while the config is still being fetched. */
  loading: boolean;
  go: (line: number, column: number) => void;
  write: (config: string) => void;
  /** Turns the command line into a config. */
  toConfig: () => void;
}

/**
 * A preview of the experiments that a config would create, or its problems with their positions.
 */
export function Plan({ plan: p, wrong, draft: { config, from }, line, loading, go, write, toConfig }: Props) {
  if (loading) return <Skeleton />;
  if (!config.trim()) return <><p class="muted">{et("empty")}</p><p class="muted">{et("complete.hint")}</p></>;
  if (line?.mistake) return <section id="execute-wrong"><h2 class="bad badge"><Icon name="warning" />{et("line.wrong")}</h2><p>{et(line.mistake)}</p></section>;
  if (wrong) {
    const mayBeCommand = !line && !/^[\w.-]+:\s/m.test(config);
    return (
      <section id="execute-wrong">
        <h2 class="bad badge"><Icon name="warning" />{et("wrong")}</h2>
        {wrong.errors?.length ? <Places list={wrong.errors} go={go} /> : <p><Said of={wrong} field={wrong.detail ? "detail" : "title"} how /> <Said of={wrong} field="hint" /></p>}
        {mayBeCommand && <p class="muted">{et("line.prompt")}</p>}
      </section>
    );
  }
  if (!p) return <Skeleton />;
  const shown = (p.experiments ?? []).filter((x) => Object.keys(x.params).length);
  const needs = [
    requestedGPUs(p.spec), p.spec.gpu_memory > 0 && et("memory", { memory: bytes(p.spec.gpu_memory) }),
    p.spec.time_limit_s > 0 && et("limit", { time: duration(p.spec.time_limit_s) }), et("retries.words", { n: p.spec.retries }),
  ].filter(Boolean).join(" · ");
  const refused = refusals(p);
  const reasons = p.mistake && (!refused.length || !remedy(p, config)) ? [p.mistake] : refused;
  const warnings = (p.warnings ?? []).filter((w) => !refused.includes(w));
  const fix = remedy(p, config);
  const filled = p.filled ?? [];
  const supplied = p.supplied ?? [];
  const datasets = inputsOf(p.spec, "dataset");
  const environments = inputsOf(p.spec, "environment");
  const hydra = p.hydra_sweep;
  const fixer = fix && !filled.length && (
    <div id="execute-fill" class="fix">
      <button type="button" class={reasons.length ? "main" : ""} onClick={() => (write(fix.config), go(1, 1))}>{et(reasons.length ? "fix" : "fill")}</button>
      <Settings list={fix.changes ?? []} />
    </div>
  );
  const command = p.experiments?.[0]?.command ?? [];
  const options = Object.entries(p.spec.options as Record<string, unknown>).filter(([key]) => !shownElsewhere.includes(key) && !(p.search && key === "max_parallel"));
  return (
    <>
      {reasons.length > 0 && (
        <section class="refused">
          <h2 class="bad badge"><Icon name="warning" />{et("refused")}</h2>
          <Places list={reasons} go={go} />
          {fixer}
        </section>
      )}
      <section>
        <p class="big" data-count={p.count}>{p.count === 1 ? et("makes.one") : et("makes", { n: number(p.count) })}</p>
        <p class="muted">{[p.project, p.name].filter(Boolean).join(" · ")}</p>
      </section>
      {p.fits?.waiting && !reasons.length && <p class="muted"><Said of={p.fits} field="waiting" /></p>}
      {warnings.length > 0 && <section><h2 class="warn">{t("execute.warnings")}</h2><Places list={warnings} go={go} /></section>}
      {hydra && (
        <div id="execute-hydra" class="fix">
          <button type="button" onClick={() => write(hydra.config)}>{et("hydra")}</button>
          <Settings list={hydra.changes ?? []} />
        </div>
      )}
      {filled.length > 0 && (
        <section id="execute-filled">
          <h2>{et("filled")}</h2>
          <div class="fix">
            {fix && <button type="button" onClick={() => (write(fix.config), go(1, 1))}>{et("filled.edit")}</button>}
            <Settings list={filled} />
          </div>
        </section>
      )}
      {supplied.length > 0 && <section id="execute-supplied"><h2>{et("supplied")}</h2><Settings list={supplied} /></section>}
      {!reasons.length && fixer}
      <section><h2>{et("needs")}</h2><p>{needs}</p></section>
      {datasets.length > 0 && <section><h2>{t("nav.datasets")}</h2><Inputs list={datasets} /></section>}
      {environments.length > 0 && <section><h2>{dt("environment")}</h2><Inputs list={environments} /></section>}
      {!!p.spec.chosen_files?.length && <section><h2>{t("chosen.files")}</h2><ChosenFiles list={p.spec.chosen_files} /></section>}
      {!!p.secrets?.length && <section><h2>{t("received")}</h2><ReceivedSecrets list={p.secrets} /></section>}
      {command.length > 0 && (
        <section class="plan-command">
          <div class="row"><h2>{et(p.count > 1 ? "command.first" : "command")}</h2><button type="button" class="link" onClick={line ? toConfig : () => go(...commandAt(config))}>{et(line ? "line.config" : "command.edit")}</button></div>
          <code class="command">{p.spec.shell && command.length === 3 ? command[2] : shellLine(command)}</code>
          <p class="muted">{from?.code ? et("directory.code", { id: from.id }) : et("directory.new")}</p>
          {line && !from?.code && <><p class="muted">{et("directory.ship")}</p><Command text={`cvlab run -- ${shellLine(line.words ?? ["bash", "-c", line.text])}`} /></>}
        </section>
      )}
      {options.length > 0 && (
        <section>
          <h2>{et("options")}</h2>
          <ul class="params"><li>{options.map(([key, v]) => <span key={key}><i>{key}</i> <code>{valueText(v)}</code></span>)}</li></ul>
        </section>
      )}
      <SearchPreview preview={p} />
      {shown.length > 0 && (
        <section>
          <ul class="params">
            {shown.map((x) => <li key={x.ordinal}>{Object.entries(x.params).map(([key, v]) => <span key={key}><i>{key}</i> {typeof v === "string" ? v : JSON.stringify(v)}</span>)}</li>)}
          </ul>
          {p.count > shown.length && !p.search && <p class="muted">{et("more", { n: number(p.count - shown.length) })}</p>}
        </section>
      )}
    </>
  );
}
