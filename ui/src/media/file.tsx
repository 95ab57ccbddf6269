import { useEffect, useState } from "preact/hooks";
import type { Sandbox } from "../api.gen";
import { t } from "../i18n/i18n";
import { mt } from "../i18n/media";
import { bytes } from "../lib/format";
import { Refused } from "../lib/http";
import { track } from "../pending";
import { useRead } from "../live/read";
import { Refusal } from "../parts/said";
import { fileAddress, type Shown, type Source } from "./data";
import { TableView } from "./table";

interface Props { from: Source; file: Shown }

/** An image: its thumbnail if a size is given, or else the file itself. */
export function Picture({ from, file, size }: Props & { size?: number | undefined }) {
  const src = fileAddress(from, "view", file, { size });
  const [broken, fail] = useState("");
  if (broken === src) return <span class="picture none muted small">{size ? mt("media.nothumbnail") : t("run.nopicture")}</span>;
  return (
    <img class="picture" src={src} alt={file.path} loading={size ? "lazy" : "eager"} onError={() => fail(src)} onLoad={({ currentTarget: img }) => {
      // Digits and masks are only a few pixels wide, so scale them without blurring.
      img.style.imageRendering = !/\.svg$/i.test(file.path) && img.naturalWidth * 2 <= img.clientWidth && img.naturalHeight * 2 <= img.clientHeight ? "pixelated" : "";
    }} />
  );
}

function Player({ from, file, kind }: Props & { kind: "video" | "audio" }) {
  const src = fileAddress(from, "view", file);
  const [broken, fail] = useState("");
  if (broken === src) return <span class="picture none muted small">{mt(kind === "video" ? "media.novideo" : "media.noaudio")}</span>;
  return kind === "video"
    ? <video class="picture" src={src} aria-label={file.path} controls loop muted playsInline preload="metadata" onError={() => fail(src)} />
    : <audio src={src} aria-label={file.path} controls preload="metadata" onError={() => fail(src)} />;
}

/**
 * An HTML file with its scripts. The frame has an opaque origin, so the scripts cannot act as the
 * viewer.
 */
function Page({ from, file }: Props) {
  const { answer, error } = useRead<Sandbox>(fileAddress(from, "sandbox", file), 0);
  if (error) return <p class="bad" role="alert"><Refusal error={error} silent={mt("media.away")} /></p>;
  return answer ? <iframe class="sandbox" sandbox="allow-scripts" referrerpolicy="no-referrer" title={file.path} src={answer.url} /> : <div class="sandbox" aria-busy="true" />;
}

/** The number of bytes shown of a text file. */
const textBytes = 64 * 1024;

function Text({ from, file }: Props) {
  const [text, read] = useState<string | null>(null);
  const [error, fail] = useState<unknown>(null);
  const address = fileAddress(from, "files", file);
  useEffect(() => {
    const stop = new AbortController();
    const look = async () => {
      const answer = await fetch(address, { signal: stop.signal, headers: file.size > textBytes ? { Range: `bytes=0-${textBytes - 1}` } : {} });
      if (!answer.ok) throw new Refused(answer.status, await answer.json());
      read(await answer.text());
    };
    track(address, look()).catch((e) => stop.signal.aborted || fail(e));
    return () => stop.abort();
  }, [address]);
  if (error) return <p class="bad" role="alert"><Refusal error={error} silent={mt("media.away")} /></p>;
  return (
    <>
      <pre class="preview" tabIndex={0} role="group" aria-label={file.path} aria-busy={text === null}>{text}</pre>
      {file.size > textBytes && <p class="muted">{t("run.beginning", { size: bytes(textBytes), all: bytes(file.size) })}</p>}
    </>
  );
}

/**
 * Displays a file according to its kind. With a size, it is one of many on a page: an image becomes
 * a thumbnail, and a table shows only its chart or first rows.
 */
export function FileView({ kind, size, ...p }: Props & { kind: string; size?: number }) {
  switch (kind) {
    case "image": return <Picture {...p} size={size} />;
    case "video": case "audio": return <Player {...p} kind={kind} />;
    case "html": return <Page key={p.file.path} {...p} />;
    case "table": return <TableView {...p} brief={!!size} />;
    default: return <Text key={p.file.path} {...p} />;
  }
}
