import { sp } from "../../i18n/settingspages";
import { cluster } from "../../live/live";
import { Command } from "../../parts/copy";

/** What runs here, under which licences, and where to look when something is wrong. */
export function About() {
  const c = cluster.value;
  const versions = new Map<string, string[]>();
  for (const n of c?.nodes ?? []) versions.set(n.version, [...(versions.get(n.version) ?? []), n.name]);
  return (
    <>
      <section class="box">
        <h2>cvlab</h2>
        <dl class="figures">
          {[...versions].map(([version, nodes]) => <div key={version}><dt>{version || "–"}</dt><dd>{nodes.join(", ")}</dd></div>)}
        </dl>
        {versions.size > 1 && <p class="warn">{sp("about.mixed")}</p>}
        <p class="row"><a href="/licenses.txt" target="_blank">{sp("about.licences")}</a></p>
      </section>
      <section class="box">
        <h2>{sp("about.health")}</h2>
        <ul class="links">
          <li><a href="/readyz" target="_blank"><code>/readyz</code></a> <span class="muted">{sp("about.ready")}</span></li>
          <li><a href="/api/cluster" target="_blank"><code>/api/cluster</code></a> <span class="muted">{sp("about.cluster")}</span></li>
          <li><a href="/api/openapi.json" target="_blank"><code>/api/openapi.json</code></a> <span class="muted">{sp("about.api")}</span></li>
        </ul>
        <p class="muted small">{sp("about.terminal")}</p>
        <Command text="cvlab machine list" />
      </section>
    </>
  );
}
