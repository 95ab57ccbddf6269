import { h, type ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import type { ReportContent } from "../../api.gen";
import type { Node } from "../help/manual";
import { Block, Picture } from "./blocks";

/** The text of a report with its blocks. The node has sanitized the elements and their URLs. */
export function Content({ content, steady = false }: { content: ReportContent; steady?: boolean }) {
  const drawn = useMemo(() => {
    const draw = (node: Node): ComponentChildren => {
      if (typeof node === "string") return node;
      const [name, attributes, ...inside] = node;
      const inner = inside.map(draw);
      switch (name) {
        case "block": // the key preserves a chart while typing above it
          return <Block key={attributes.index} block={content.blocks![Number(attributes.index)]!} steady={steady} />;
        case "picture":
          return <Picture run={Number(attributes.run)} path={attributes.path!} alt={attributes.alt!} size={1024} />;
        case "pre":
          return <pre tabIndex={0}>{inner}</pre>;
        case "table":
          return <div class="report-wide" tabIndex={0}><table {...attributes}>{inner}</table></div>;
        case "a":
          return <a {...attributes} {...(/^https?:/i.test(attributes.href!) && { target: "_blank", rel: "noreferrer" })}>{inner}</a>;
      }
      return h(name, attributes, ...inner);
    };
    return (content.body as Node[]).map(draw);
  }, [content]);
  return <div class="report-text">{drawn}</div>;
}
