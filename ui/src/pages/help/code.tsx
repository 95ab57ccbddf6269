import type { ComponentChildren, JSX } from "preact";
import { languages, tokenize, type TokenStream } from "prismjs";
import { Copy } from "../../parts/copy";

// Prism's shell grammar colors parts of addresses as numbers, and misses options with a value.
const shell = { ...languages["bash"], number: [], parameter: { pattern: /(^|\s)--?[a-z][\w-]*/i, lookbehind: true } };

function draw(tokens: TokenStream): ComponentChildren {
  if (typeof tokens === "string") return tokens;
  if (Array.isArray(tokens)) return tokens.map(draw);
  return <span data-token={tokens.type}>{draw(tokens.content)}</span>;
}

/** A code block with a copy button. It has syntax colors if its language is known. */
export function Code({ source, language }: { source: string; language: string }): JSX.Element {
  const grammar = language === "sh" || language === "bash" ? shell : languages[language];
  return (
    <div class="code">
      <pre tabIndex={0}><code>{typeof grammar === "object" ? draw(tokenize(source, grammar)) : source}</code></pre>
      <Copy text={source} />
    </div>
  );
}
