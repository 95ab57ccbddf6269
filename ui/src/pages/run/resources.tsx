import type { JSX } from "preact";
import type { Attempt, Resources as Usage } from "../../api.gen";
import { t } from "../../i18n/i18n";
import { it } from "../../i18n/inside";
import { bytes, duration, number } from "../../lib/format";

/** What an attempt's own processes use of each of its machines. It is empty if nothing was measured. */
export function Resources({ attempt }: { attempt: Attempt | undefined }): JSX.Element | null {
  const gang = attempt?.parts ?? [];
  const measured = (gang.length ? gang : attempt ? [{ ...attempt, rank: 0 }] : []).filter((p) => p.resources);
  if (measured.length === 0) return null;
  return (
    <section class="part resources">
      <h2>{it("resources")}</h2>
      {measured.map((p) => <Figures key={p.rank} of={p.resources!} caption={gang.length ? `${t("run.rank.n", { n: p.rank })} · ${p.node}` : ""} />)}
      <p class="muted small">{it("resources.what")} <a href="/help/resources">{it("more")}</a></p>
    </section>
  );
}

function Figures({ of: r, caption }: { of: Usage; caption: string }): JSX.Element {
  const running = r.cpus !== null || r.memory !== null;
  const cores = (n: number): string => number(n, n < 10 ? 2 : 1);
  const row = (name: string, format: (n: number) => string, now: number | null, peak: number, share: number, over = false): JSX.Element => (
    <tr>
      <th scope="row">{name}</th>
      {running && <td>{now === null ? "–" : format(now)}</td>}
      <td class={over ? "warn" : ""}>{format(peak)}</td>
      <td>{share > 0 ? format(share) : "–"}</td>
    </tr>
  );
  // Exceeding the CPU share has no consequence, so only memory is marked.
  const over = r.memory_share > 0 && r.peak_memory > r.memory_share;
  return (
    <>
      <table class="plain">
        {caption && <caption>{caption}</caption>}
        <thead><tr><td />{running && <th scope="col">{it("now")}</th>}<th scope="col">{it("peak")}</th><th scope="col">{it("share")}</th></tr></thead>
        <tbody>
          {row(it("cores"), cores, r.cpus, r.peak_cpus, r.cpu_share)}
          {row(t("memory"), bytes, r.memory, r.peak_memory, r.memory_share, over)}
          {r.peak_shm >= 2 ** 20 && row(it("shm"), bytes, null, r.peak_shm, 0)}
        </tbody>
      </table>
      <p>{it("totals", { time: duration(r.cpu_seconds), mean: cores(r.mean_cpus), read: bytes(r.read_bytes), written: bytes(r.written_bytes) })}</p>
      {over && running && <p class="warn">{it("over")}</p>}
    </>
  );
}
