import type { ComponentChildren, JSX, TargetedSubmitEvent } from "preact";
import { sp } from "../../i18n/settingspages";
import { Refusal } from "../../parts/said";
import { Select } from "../../parts/select";
import { Skeleton } from "../../parts/skeleton";

export const roles = ["viewer", "member", "admin"] as const;

export const roleName = (role: string): string => sp(`role.${role}` as "role.admin");

/** RoleField is a form's select of a role, with a description of each. */
export function RoleField({ value, disabled = false }: { value: string; disabled?: boolean }): JSX.Element {
  return <Select name="role" value={value} disabled={disabled} options={roles.map((r) => [r, `${roleName(r)} – ${sp(`role.${r}.what`)}`])} />;
}

/** Loading stands in for data that has not arrived, or shows why it will not. */
export function Loading({ error }: { error: unknown }): JSX.Element {
  return error ? <p class="bad" role="alert"><Refusal error={error} silent={sp("settings.unreachable")} /></p> : <Skeleton rows={4} />;
}

/**
 * Records is a table that becomes a list of cards on a phone. There, a cell is headed by its
 * data-label attribute, and the cell with the class "actions" moves to the top right.
 */
export function Records({ label, children }: { label: string; children: ComponentChildren }): JSX.Element {
  return <div class="scrolls" tabIndex={0} role="region" aria-label={label}><table class="listing">{children}</table></div>;
}

/** Returns a submit handler that passes a form's text fields to save. */
export function withFields(save: (fields: Record<string, string>) => unknown): (e: TargetedSubmitEvent<HTMLFormElement>) => void {
  return (e) => {
    e.preventDefault();
    void save(Object.fromEntries(new FormData(e.currentTarget)) as Record<string, string>);
  };
}
