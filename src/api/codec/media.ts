// Content negotiation: the Content-Type and Accept headers, with Kubernetes' parameters.

export type Format = "json" | "yaml" | "protobuf" | "cbor";

/** The media type of each format. */
export const mediaTypes: Readonly<Record<Format, string>> = {
  json: "application/json",
  yaml: "application/yaml",
  protobuf: "application/vnd.kubernetes.protobuf",
  cbor: "application/cbor",
};

/** The media type of a watch stream in each format that has one. */
export const streamTypes: Readonly<Partial<Record<Format, string>>> = {
  json: "application/json",
  protobuf: "application/vnd.kubernetes.protobuf;stream=watch",
  cbor: "application/cbor-seq",
};

export interface MediaType {
  /** Lower case, as "application/json". */
  type: string;
  /** Names in lower case. */
  parameters: Record<string, string>;
}

/** Splits at a separator outside quotes. */
function split(text: string, separator: string): string[] {
  if (!text.includes('"')) return text.split(separator);
  const out = [""];
  let quoted = false;
  for (const c of text) {
    if (c === '"') quoted = !quoted;
    if (c === separator && !quoted) out.push("");
    else out[out.length - 1] += c;
  }
  return out;
}

/** Reads `application/json; charset=utf-8`. */
export function parseMediaType(text: string): MediaType {
  const [type = "", ...rest] = split(text, ";");
  const parameters: Record<string, string> = {};
  for (const p of rest) {
    const at = p.indexOf("=");
    if (at < 0) continue;
    parameters[p.slice(0, at).trim().toLowerCase()] = p
      .slice(at + 1)
      .trim()
      .replace(/^"(.*)"$/, "$1");
  }
  return { type: type.trim().toLowerCase(), parameters };
}

/** The clauses of an Accept header in order of preference. As upstream, quality 0 only comes last. */
export function parseAccept(header: string): MediaType[] {
  const clauses = split(header, ",")
    .filter((c) => c.trim() !== "")
    .map((c) => {
      const media = parseMediaType(c);
      const q = Number(media.parameters.q ?? 1);
      delete media.parameters.q;
      const specific = media.type === "*/*" ? 0 : media.type.endsWith("/*") ? 1 : 2;
      return { media, q: Number.isNaN(q) ? 1 : q, specific };
    });
  return clauses.sort((a, b) => b.q - a.q || b.specific - a.specific).map((c) => c.media);
}

/**
 * Caches parsed Accept headers, because clients send the same few headers with all of their
 * requests.
 */
const parsed = new Map<string, readonly MediaType[]>();
const MAX_CACHED_HEADERS = 100;

function clausesOf(accept: string): readonly MediaType[] {
  let clauses = parsed.get(accept);
  if (!clauses) {
    clauses = parseAccept(accept);
    if (parsed.size < MAX_CACHED_HEADERS) parsed.set(accept, clauses);
  }
  return clauses;
}

/** A kind that the response can be converted to, such as Table. */
export interface Transform {
  group: string;
  version: string;
  kind: string;
}

export interface NegotiatedMedia {
  format: Format;
  /** `as=Table;v=v1;g=meta.k8s.io` */
  as?: Transform;
  pretty: boolean;
  /** `stream=watch` */
  stream: boolean;
  /** `profile=nopeer`, for discovery. */
  profile?: string;
}

export interface NegotiateOptions {
  /** The endpoint's formats, in order of preference. */
  formats: readonly Format[];
  /** The formats of a converted response; `formats` by default. */
  transformFormats?: readonly Format[];
  /** The kinds that the response can be converted to; none by default. */
  transforms?: readonly Transform[];
  /** The endpoint is a watch. */
  stream?: boolean;
}

/** The transforms that every resource can be read as. */
export const metaTransforms: readonly Transform[] = ["v1", "v1beta1"].flatMap((version) =>
  ["Table", "PartialObjectMetadata", "PartialObjectMetadataList"].map((kind) => ({
    group: "meta.k8s.io",
    version,
    kind,
  })),
);

const matches = (pattern: string, type: string) =>
  pattern === "*/*" ||
  pattern === type ||
  (pattern.endsWith("/*") && type.startsWith(pattern.slice(0, -1)));

/** Maps alternative media types that clients send to the canonical media type. */
const aliases: ReadonlyMap<string, string> = new Map([
  ["application/cbor-seq", "application/cbor"],
  ["text/yaml", "application/yaml"],
]);

/** Chooses the response's representation; undefined if none is acceptable (406). */
export function negotiate(
  accept: string | null | undefined,
  options: NegotiateOptions,
): NegotiatedMedia | undefined {
  const { formats, transformFormats = formats } = options;
  const first = formats[0]!;
  if (!accept) return { format: first, pretty: false, stream: options.stream ?? false };
  for (const clause of clausesOf(accept)) {
    const type = aliases.get(clause.type) ?? clause.type;
    for (const format of clause.parameters.as === undefined ? formats : transformFormats) {
      if (!matches(type, mediaTypes[format])) continue;
      const found = parametersOf(clause.parameters, format, options);
      if (found) return found;
    }
  }
  return undefined;
}

function parametersOf(
  p: Record<string, string>,
  format: Format,
  options: NegotiateOptions,
): NegotiatedMedia | undefined {
  const out: NegotiatedMedia = {
    format,
    pretty: p.pretty === "1" || p.pretty === "true",
    stream: options.stream ?? false,
  };
  if (p.as !== undefined) {
    const as = { kind: p.as, group: p.g ?? "", version: p.v ?? "" };
    const ok = (options.transforms ?? []).some(
      (t) => t.kind === as.kind && t.group === as.group && t.version === as.version,
    );
    if (!ok || (as.kind === "Table" && format !== "json" && format !== "yaml")) return undefined;
    out.as = as;
  }
  if (p.stream) {
    if (p.stream !== "watch") return undefined;
    out.stream = true;
  }
  if (p.profile !== undefined) out.profile = p.profile;
  return out;
}

const byType = new Map(
  Object.entries(mediaTypes).map(([format, type]) => [type, format as Format]),
);

/** The format of a request body: JSON by default, undefined if unsupported (415). */
export function bodyFormat(contentType: string | null | undefined): Format | undefined {
  if (!contentType) return "json";
  const { type } = parseMediaType(contentType);
  return byType.get(aliases.get(type) ?? type);
}

const patchTypes = {
  "application/json-patch+json": { patch: "json", format: "json" },
  "application/merge-patch+json": { patch: "merge", format: "json" },
  "application/strategic-merge-patch+json": { patch: "strategic", format: "json" },
  "application/apply-patch+yaml": { patch: "apply", format: "yaml" },
  "application/apply-patch+cbor": { patch: "apply", format: "cbor" },
} as const satisfies Record<string, { patch: string; format: Format }>;

/** The media types of PATCH bodies. */
export const patchMediaTypes: readonly string[] = Object.keys(patchTypes);

/** The patch type and body format for a Content-Type; undefined if unsupported (415). */
export function patchFormat(
  contentType: string | null | undefined,
): { patch: "json" | "merge" | "strategic" | "apply"; format: Format } | undefined {
  const { type } = parseMediaType(contentType ?? "");
  return Object.hasOwn(patchTypes, type) ? patchTypes[type as keyof typeof patchTypes] : undefined;
}
