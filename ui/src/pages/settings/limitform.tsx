import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Limit, LimitOf } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { sp } from "../../i18n/settingspages";
import { st } from "../../i18n/slicing";
import { bytes, number } from "../../lib/format";
import { change } from "../../actions/change";
import { Dialog } from "../../parts/dialog";
import { Select } from "../../parts/select";
import { withFields } from "./parts";

const amounts = ["gpus", "waiting", "disk"] as const;
export type Amount = (typeof amounts)[number];
const rights = ["high", "urgent"] as const;
type Right = (typeof rights)[number];

const gib = 2 ** 30;
/** The API's value for no limit. */
const unlimited = -1;

const heading = (name: Amount): string => sp(name === "waiting" ? "limits.queued" : `limits.${name}`);
const rightName = (name: Right): string => (name === "high" ? st("limits.high") : sp("limits.urgent"));

/** Returns the display name of a limit's subject. */
export const whose = (l: Limit): string => (l.everyone ? sp("limits.everyone") : l.project ? sp("secrets.project", { project: l.project }) : l.user);

/** Formats a limit with its usage, such as "3 of ∞", or alone if it has no usage. */
function usage(name: Amount, { used, limit }: LimitOf): string {
  const format = name === "disk" ? bytes : number;
  if (used === null) return limit === null ? sp("limits.unlimited") : format(limit);
  return sp("limits.used", { used: format(used), limit: limit === null ? "∞" : format(limit) });
}

/** LimitHeads heads the columns of LimitCells. */
export function LimitHeads(): JSX.Element {
  return (
    <>
      {amounts.map((name) => <th key={name} class="end">{heading(name)}</th>)}
      {rights.map((name) => <th key={name} title={rightName(name)}>{sp(`limits.${name}.short`)}</th>)}
    </>
  );
}

/** DiskParts shows what counts toward a disk limit, if it is more than run files. */
export function DiskParts({ of: l }: { of: Limit | undefined }): JSX.Element | null {
  const parts = l?.disk_parts;
  if (!parts || parts.code + parts.environments + parts.datasets === 0) return null;
  const kinds = (["runs", "code", "environments", "datasets"] as const).filter((kind) => parts[kind] > 0);
  return <p class="muted small">{kinds.map((kind) => sp(`limits.disk.${kind}`, { size: bytes(parts[kind]) })).join(" · ")}</p>;
}

/** LimitCells shows usage, limits and rights. The limits are buttons if edit is set. */
export function LimitCells({ of: l, edit }: { of: Limit | undefined; edit: ((focus: Amount) => void) | undefined }): JSX.Element {
  return (
    <>
      {amounts.map((name) => {
        if (!l) return <td key={name} />;
        const { used, limit } = l[name];
        const value = usage(name, l[name]);
        return (
          <td key={name} class={used !== null && limit !== null && used >= limit ? "end warn" : "end"} data-label={heading(name)} data-amount={name}>
            {edit ? <button type="button" class="bare editable" aria-label={sp("limits.edit", { limit: heading(name), subject: whose(l), value })} onClick={() => edit(name)}>{value}</button> : value}
          </td>
        );
      })}
      {rights.map((name) => <td key={name} data-right={name} data-label={sp(`limits.${name}.short`)}>{l && !l.project && sp(l[name] ? "limits.yes" : "limits.no")}</td>)}
    </>
  );
}

/** Parses a limit as typed. It returns NaN if the text is invalid. */
function parseAmount(name: Amount, text: string): number {
  if (["unlimited", sp("limits.unlimited"), "∞", "-1"].includes(text.toLowerCase())) return unlimited;
  if (name !== "disk") return /^\d+$/.test(text) ? Number(text) : NaN;
  const [, size, unit = "g", binary] = /^(\d+(?:\.\d+)?)\s*(?:([mgt])(i?b)?)?$/.exec(text.toLowerCase()) ?? [];
  return Math.round(Number(size) * (binary === "b" ? 1000 : 1024) ** ("mgt".indexOf(unit) + 2));
}

interface Props {
  /** The limits to edit. If it is undefined, the form asks for a user or project. */
  of: Limit | undefined;
  defaults: Limit | undefined;
  focus?: Amount | undefined;
  close: () => void;
  changed: () => void;
}

/** EditLimits edits the limits of one user or project. It sends only the fields that were changed. */
export function EditLimits({ of: l, defaults, focus = "gpus", close, changed }: Props): JSX.Element {
  const [kind, setKind] = useState<"user" | "project">(l?.project ? "project" : "user");
  const inherited = kind === "user" && !l?.everyone ? defaults : undefined;
  const stored = (name: Amount | Right): string => {
    if (!l?.set?.includes(name)) return "";
    // The API reports effective rights: those of an administrator are true whatever is stored.
    if (name === "high" || name === "urgent") return l[name] ? "yes" : "no";
    const { limit } = l[name];
    return limit === null ? sp("limits.unlimited") : String(name === "disk" ? Number((limit / gib).toPrecision(6)) : limit);
  };
  const save = async (fields: Record<string, string>): Promise<void> => {
    const patch: Record<string, number | boolean> = {};
    const unset: string[] = [];
    for (const name of [...amounts, ...rights]) {
      const text = fields[name]?.trim() ?? "";
      if (text === stored(name)) continue;
      if (text === "") unset.push(name);
      else patch[name] = name === "high" || name === "urgent" ? text === "yes" : parseAmount(name, text);
    }
    const subject = l ? { everyone: l.everyone, user: l.user, project: l.project } : { [kind]: fields["name"]!.trim() };
    if (unset.length + Object.keys(patch).length > 0 && !(await change<Limit>("PATCH", "/api/limits", { ...subject, ...patch, unset }))) return;
    close();
    changed();
  };
  const validate = (name: Amount, input: HTMLInputElement): void => {
    const text = input.value.trim();
    input.setCustomValidity(text && !Number.isSafeInteger(parseAmount(name, text)) ? sp("limits.invalid") : "");
  };
  const defaultRight = (name: Right): string => sp((inherited ? inherited[name] : name === "high") ? "limits.yes" : "limits.no");
  return (
    <Dialog title={l ? sp("limits.title", { subject: whose(l) }) : sp("limits.set")} close={close}>
      <form class="fields" onSubmit={withFields(save)}>
        {!l && (
          <>
            <label>{t("secrets.for")}<Select value={kind} onChange={setKind} options={[["user", sp("limits.person")], ["project", sp("limits.project")]]} /></label>
            <label>{sp("secrets.name")}<input name="name" required maxLength={200} autoComplete="off" autoFocus /></label>
          </>
        )}
        {amounts.map((name) => (
          <label key={name}>{sp(`limits.field.${name}`)}
            <input
              name={name} defaultValue={stored(name)} autoComplete="off" autoFocus={!!l && name === focus}
              placeholder={sp("limits.inherit", { value: inherited ? usage(name, inherited[name]) : sp("limits.unlimited") })}
              onFocus={(e) => e.currentTarget.select()} onInput={(e) => validate(name, e.currentTarget)}
            />
          </label>
        ))}
        <p class="muted small">{sp("limits.how")}</p>
        {kind === "user" && rights.map((name) => (
          <label key={name}>{rightName(name)}
            <Select name={name} value={stored(name)} options={[["", sp("limits.inherit", { value: defaultRight(name) })], ["yes", sp("limits.yes")], ["no", sp("limits.no")]]} />
          </label>
        ))}
        <div class="ends"><button class="main">{t("save")}</button></div>
      </form>
    </Dialog>
  );
}
