import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import type { Dataset, DatasetSharing, MachineCache, Scan } from "../../api.gen";
import { dt } from "../../i18n/datasets";
import { cluster } from "../../live/live";
import { Dialog } from "../../parts/dialog";
import { Said } from "../../parts/said";
import { Select } from "../../parts/select";
import { modify, urlOf } from "./changes";
import { follow } from "./scans";

type Fields = Record<string, string | undefined>;

/** A form in a dialog. It ignores submissions while one is in progress. */
function Form({ title, button, submit, close, children }: { title: string; button: string; submit: (fields: Fields) => Promise<void>; close: () => void; children: ComponentChildren }): JSX.Element {
  const [busy, setBusy] = useState(false);
  return (
    <Dialog title={title} close={close}>
      <form class="fields" onSubmit={(e) => {
        e.preventDefault();
        if (busy) return;
        setBusy(true);
        void submit(Object.fromEntries(new FormData(e.currentTarget)) as Fields).finally(() => setBusy(false));
      }}>
        {children}
        <div class="ends"><button class="main" aria-disabled={busy}>{button}</button></div>
      </form>
    </Dialog>
  );
}

/** Registers a directory as a new dataset, or as the new source of an existing one. */
export function SourceForm({ dataset, machines, close }: { dataset?: Dataset; machines: readonly MachineCache[]; close: () => void }): JSX.Element {
  const [failed, setFailed] = useState<Scan | null>(null);
  const [node, setNode] = useState((machines.find((m) => m.node === (dataset?.node ?? cluster.value?.answered.name)) ?? machines[0])?.node ?? "");
  const submit = async (fields: Fields): Promise<void> => {
    const source = { node, path: fields["path"]!.trim() };
    const name = dataset?.ref ?? fields["name"]!.trim();
    const scan = await (dataset ? modify<Scan>("POST", urlOf(dataset, "update"), source) : modify<Scan>("POST", "/api/datasets", { name, ...source }));
    // A mistyped path fails at once. Keep the form open so that the user can correct it.
    setFailed(scan?.state === "failed" ? scan : null);
    if (!scan || scan.state === "failed") return;
    close();
    void follow(name, scan);
  };
  return (
    <Form title={dataset ? dt("move.of", { name: dataset.ref }) : dt("add")} button={dt(dataset ? "update" : "add")} submit={submit} close={close}>
      <p class="muted">{dt(dataset ? "move.what" : "add.what")}</p>
      {!dataset && <label>{dt("name")}<input name="name" required placeholder="imagenet" autoComplete="off" autoCapitalize="off" autoFocus /></label>}
      <label>{dt("machine")}
        <Select value={node} onChange={setNode} options={machines.map((m) => [m.node, m.online ? m.node : `${m.node} (${dt("offline")})`])} />
      </label>
      <label>{dt("directory")}<input name="path" required placeholder="/mnt/data/imagenet" defaultValue={dataset?.path ?? ""} autoComplete="off" autoCapitalize="off" spellcheck={false} /></label>
      {failed && <p class="bad" role="alert"><Said of={failed} field="error" /></p>}
    </Form>
  );
}

/** Changes who may use a dataset. */
export function ShareForm({ dataset, close }: { dataset: Dataset; close: () => void }): JSX.Element {
  // The list is polled, and must not overwrite what the user is typing.
  const [initial] = useState(dataset);
  const submit = async (fields: Fields): Promise<void> => {
    const add = [...new Set(fields["projects"]!.split("\n").map((line) => line.trim()).filter(Boolean))];
    const before = initial.projects ?? [];
    const sharing: DatasetSharing = { lab: "lab" in fields, add: add.filter((p) => !before.includes(p)), remove: before.filter((p) => !add.includes(p)) };
    if (await modify("POST", urlOf(dataset, "share"), sharing)) close();
  };
  return (
    <Form title={dt("share.of", { name: dataset.ref })} button={dt("save")} submit={submit} close={close}>
      <label class="check"><input type="checkbox" name="lab" defaultChecked={initial.lab} autoFocus />{dt("share.lab")}</label>
      <label>{dt("share.projects")}<textarea name="projects" rows={3} spellcheck={false} defaultValue={(initial.projects ?? []).join("\n")} /></label>
      <p class="muted small">{dt("share.public")}</p>
    </Form>
  );
}
