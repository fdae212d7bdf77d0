// Encodes objects, lists, tables and watch events in the negotiated format, reusing each entry's
// cached encoding.

import { withEarlierNulls, writesNulls } from "../../api/codec/earlier-nulls.ts";
import { goEscaped, goJson } from "../../api/codec/go-json.ts";
import { responseJson, withGoKeyOrder } from "../../api/codec/key-order.ts";
import type { Format, NegotiatedMedia } from "../../api/codec/media.ts";
import { decodeParameters } from "../../api/codec/query.ts";
import { jsonSerializer } from "../../api/codec/serializer.ts";
import { resourceKinds } from "../../api/kinds/mod.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { isDeeperThan, MAX_INDENTED_DEPTH } from "../../api/limits.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { type Printer, printAt, printerForVersion } from "../../api/printers/column.ts";
import { messageSchema } from "../../api/schema.ts";
import { notAcceptableWithMessage } from "../../api/status.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import { forEachInSlices } from "../../platform/time/slices.ts";
import { isLarge } from "../offload/weight.ts";
import type { ListResult } from "../registry/read.ts";
import type { WatchItem } from "../registry/watch.ts";
import type { Entry } from "../storage/entry.ts";
import { bookmark } from "../verbs/direct.ts";
import { type Encoder, itemsHaveKind, listOf } from "./encoder.ts";
import type { Incoming } from "./incoming.ts";
import { ListItems } from "./list-items.ts";
import type { SplitList } from "./reply.ts";

const utf8 = (s: string): Buffer => Buffer.from(s);
const comma = utf8(",");
const openBrace = utf8("{");
const closeBrace = utf8("}");
const commaOpenBrace = utf8(",{");
const eventPrefixes: Record<string, Uint8Array> = Object.fromEntries(
  ["ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR"].map((t) => [
    t,
    utf8(`{"type":"${t}","object":`),
  ]),
);
const eventSuffix = utf8("}\n");

/** An object as the cluster's version writes it in JSON. */
const asWritten = ({ schema }: Kind, object: KubeObject, version: KubernetesVersion): KubeObject =>
  withGoKeyOrder(schema, writesNulls(version) ? withEarlierNulls(version, schema, object) : object);

function asListItem(info: Kind, entry: Entry, { version }: ResponseFormat): object {
  const object = asWritten(info, entry.object, version);
  if (itemsHaveKind(info)) return object;
  const { kind: _, apiVersion: __, ...rest } = object;
  return rest;
}

const typeMetaPrefixOf = (info: Kind): Buffer =>
  utf8(`{"kind":${JSON.stringify(info.kind)},"apiVersion":${JSON.stringify(apiVersion(info))},`);

/** Encodes an object whose last member is an empty array, with the elements in that array. */
function withElements(object: object, elements: readonly Uint8Array[][]): Uint8Array[] {
  const parts: Uint8Array[] = [jsonEncoder.object(object).subarray(0, -"]}".length)];
  for (const element of elements) {
    if (parts.length > 1) parts.push(comma);
    parts.push(...element);
  }
  parts.push(utf8("]}"));
  return parts;
}

export const jsonEncoder: Encoder = {
  object: (o) => utf8(jsonSerializer.encodeObject(o)),
  item: (info, o) => utf8(responseJson(info.schema, o)),
  wrapItem: (_info, item) => item,
  list(info, metadata, items) {
    const [head, end] = JSON.stringify(listOf(info, metadata, [])).split('"items":[');
    const parts: Uint8Array[] = [utf8(`${head}"items":[`)];
    const typeMetaPrefix = typeMetaPrefixOf(info);
    const keepsKind = itemsHaveKind(info);
    items.forEach((item, i) => {
      const stripsTypeMeta =
        !keepsKind && typeMetaPrefix.compare(item, 0, typeMetaPrefix.length) === 0;
      if (stripsTypeMeta)
        parts.push(i > 0 ? commaOpenBrace : openBrace, item.subarray(typeMetaPrefix.length));
      else if (i > 0) parts.push(comma, item);
      else parts.push(item);
    });
    parts.push(utf8(end!));
    return parts;
  },
  partial: {
    item: (o) => jsonEncoder.object(o),
    list: (type, metadata, items) =>
      withElements(
        { ...type, metadata, items: [] },
        items.map((item) => [item]),
      ),
  },
  event: (type, object) => [eventPrefixes[type]!, object, eventSuffix],
};

const indented = (object: object): string =>
  goEscaped(stringifyJson(object, isDeeperThan(object, MAX_INDENTED_DEPTH) ? 0 : 2));

const prettyEncoder: Encoder = {
  ...jsonEncoder,
  partial: undefined,
  object: (o) => utf8(indented(o)),
  listItem: (o) => utf8(`\n${indented(o)}`.replaceAll("\n", "\n    ")),
  list(info, metadata, items) {
    const [head, end] = indented(listOf(info, metadata, [])).split('"items": [');
    return [
      utf8(`${head}"items": [`),
      ...items.flatMap((item, i) => (i > 0 ? [comma, item] : [item])),
      utf8(items.length > 0 ? `\n  ${end}` : end!),
    ];
  },
};

/** Each `import()` resolves its path again, even if the module is loaded. */
const encoders = new Map<Format, Promise<Encoder>>();

/** Returns the encoder of a format, loading its code on first use. */
export async function encoderOf(format: Format, pretty = false): Promise<Encoder> {
  if (format === "json") return pretty ? prettyEncoder : jsonEncoder;
  return encoders.getOrInsertComputed(format, loadEncoder);
}

async function loadEncoder(format: Format): Promise<Encoder> {
  if (format === "protobuf") return (await import("./encode-protobuf.ts")).protobufEncoder;
  if (format === "cbor") return (await import("./encode-cbor.ts")).cborEncoder;
  const { yamlSerializer } = await import("../../api/codec/yaml.ts");
  // Errors and discovery are encoded synchronously, so they cannot use the YAML worker thread. Large or
  // deeply nested objects are written as JSON instead, which is valid YAML and a hundred times
  // faster to encode.
  const object = (o: object) =>
    utf8(
      (isLarge(o) || isDeeperThan(o, MAX_INDENTED_DEPTH)
        ? jsonSerializer
        : yamlSerializer
      ).encodeObject(o),
    );
  return { ...jsonEncoder, object };
}

/** Command-line tools and browsers get indented JSON unless the query says otherwise. */
export const wantsPretty = (incoming: Incoming, query: URLSearchParams): boolean =>
  decodeParameters(query, ["pretty"]).pretty ??
  /^(curl|Wget|Mozilla)/.test(incoming.header("user-agent") ?? "");

const newline = utf8("\n");

/**
 * Adds the final newline to a response body, if needed. Go ends compact JSON with a newline, and
 * indented JSON without one.
 */
export function withTrailingNewline(
  { format, pretty }: Pick<NegotiatedMedia, "format" | "pretty">,
  body: Uint8Array | Uint8Array[],
): Uint8Array[] {
  const parts = body instanceof Uint8Array ? [body] : body;
  return format === "json" && !pretty ? parts.concat([newline]) : parts;
}

export type IncludeObject = "None" | "Metadata" | "Object";

export interface ResponseFormat {
  readonly negotiated: NegotiatedMedia;
  readonly include: IncludeObject;
  readonly encoder: Encoder;
  /** The Kubernetes version, which determines the columns of a table. */
  readonly version: KubernetesVersion;
  /** Replaces the kind's table. */
  readonly printer?: Printer<KubeObject> | undefined;
  /** The cluster's time, from which a table's ages count. */
  readonly now: () => number;
}

const metaVersion = ({ negotiated }: ResponseFormat): string =>
  `meta.k8s.io/${negotiated.as!.version}`;

const objectMeta = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta");

const toPartialMetadata = (form: ResponseFormat, object: KubeObject): KubeObject => ({
  kind: "PartialObjectMetadata",
  apiVersion: metaVersion(form),
  metadata: withGoKeyOrder(objectMeta, object.metadata),
});

interface Row {
  cells: unknown[];
  conditions?: unknown[];
  object?: unknown;
}

/**
 * Returns a kind's table printer. Every version of a kind uses the columns of the storage version.
 */
const printerOf = (info: Kind, { version, printer }: ResponseFormat) =>
  printer ?? printerForVersion(version, (info.storedAs ?? info).table);

const objectToPrint = (entry: Entry): KubeObject => (entry.storedEntry ?? entry).object;

function row(
  printer: Printer<KubeObject>,
  entry: Entry,
  form: ResponseFormat,
  listed?: readonly KubeObject[],
): Row {
  const { include } = form;
  const object = objectToPrint(entry);
  const conditions = printer.conditions?.(object);
  return {
    cells: printAt(form.now(), () => printer.cells(object, listed)),
    ...(conditions ? { conditions } : {}),
    object:
      include === "None"
        ? null
        : include === "Object"
          ? entry.object
          : toPartialMetadata(form, entry.object),
  };
}

function table(
  info: Kind,
  form: ResponseFormat,
  metadata: object,
  entries: Entry | readonly Entry[],
  withColumns = true,
) {
  const printer = printerOf(info, form);
  const listed = Array.isArray(entries) ? entries.map(objectToPrint) : undefined;
  const all = [entries].flat();
  const { compare } = printer;
  if (compare) all.sort((a, b) => compare(objectToPrint(a), objectToPrint(b)));
  const rows = all.map((entry) => row(printer, entry, form, listed));
  return {
    kind: "Table",
    apiVersion: metaVersion(form),
    metadata,
    columnDefinitions: withColumns ? printer.columns : null,
    rows,
  };
}

const isTable = (n: NegotiatedMedia) => n.as?.kind === "Table";
const isPartial = (n: NegotiatedMedia) =>
  n.as?.kind === "PartialObjectMetadata" || n.as?.kind === "PartialObjectMetadataList";

/** Kinds that embed a raw object, such as ControllerRevision. Controllers compare its bytes. */
const kindsWithRawObjects = new Set(
  resourceKinds.filter(({ schema }) =>
    schema.jsonFields.some((f) => f.message?.json === "RAW_OBJECT"),
  ),
);

function itemOf(
  info: Kind,
  entry: Entry,
  { negotiated: n, encoder, version }: ResponseFormat,
): Uint8Array {
  if (n.format !== "json") return entry.encoded(n.format, (o) => encoder.item(info, o));
  if (kindsWithRawObjects.has(info))
    return entry.encoded("go-json", (o) => utf8(goJson(asWritten(info, o, version))));
  if (writesNulls(version))
    return entry.encoded("json", (o) =>
      encoder.item(info, withEarlierNulls(version, info.schema, o)),
    );
  return entry.json(info.schema);
}

function listItemOf(info: Kind, entry: Entry, form: ResponseFormat): Uint8Array {
  const { listItem } = form.encoder;
  return listItem
    ? entry.encoded(`${form.negotiated.format} list`, () => listItem(asListItem(info, entry, form)))
    : itemOf(info, entry, form);
}

/**
 * Returns the function that gives the bytes of an entry which all lists of this form share, or
 * undefined if each encodes its own.
 */
function sharedBytesOf(
  info: Kind,
  form: ResponseFormat,
): ((entry: Entry) => Uint8Array) | undefined {
  const { negotiated: n, encoder, include } = form;
  if (!n.as) return encoder.list && ((entry) => listItemOf(info, entry, form));
  if (isTable(n)) {
    if (encoder !== jsonEncoder || include === "None") return undefined;
    // Shared rows are in the order of their keys.
    if (printerOf(info, form).compare) return undefined;
    if (include === "Object") return (entry) => itemOf(info, entry, form);
  }
  const { partial } = encoder;
  const name = `${n.format} ${metaVersion(form)}`;
  return (
    partial && ((entry) => entry.encoded(name, (o) => partial.item(toPartialMetadata(form, o))))
  );
}

/** Encodes a single object in the negotiated form. */
export function encodeEntry(info: Kind, entry: Entry, form: ResponseFormat): Uint8Array {
  const { negotiated: n, encoder } = form;
  // A Status, which answers an eviction or a binding, is never transformed.
  if (entry.object.kind !== info.kind && (!n.as || entry.object.kind === "Status"))
    return encoder.object(entry.object);
  if (isTable(n)) {
    const { resourceVersion } = entry.object.metadata ?? {};
    return encoder.object(table(info, form, resourceVersion ? { resourceVersion } : {}, entry));
  }
  if (n.as?.kind === "PartialObjectMetadataList")
    throw notAcceptableWithMessage(
      "you requested PartialObjectMetadataList, but the requested object is not a list",
    );
  if (isPartial(n)) return encoder.object(toPartialMetadata(form, entry.object));
  if (n.pretty) return encoder.object(asWritten(info, entry.object, form.version));
  return encoder.wrapItem(info, itemOf(info, entry, form));
}

/** Returns the function that encodes an entry's table row, up to the place of its object. */
function rowEncoderOf(
  info: Kind,
  entries: readonly Entry[],
  form: ResponseFormat,
): (entry: Entry) => Uint8Array {
  const printer = printerOf(info, form);
  const listed = entries.map(objectToPrint);
  const bare: ResponseFormat = { ...form, include: "None" };
  return (entry) =>
    form.encoder.object(row(printer, entry, bare, listed)).subarray(0, -"null}".length);
}

/** Differs between two forms if `sharedBytesOf` does. */
const encodingName = ({ negotiated: n, include }: ResponseFormat): string =>
  `${n.format} ${n.pretty} ${n.as?.kind} ${n.as?.version} ${include}`;

/** Encodes a list's items in time slices, so that `encodeList` only concatenates. */
export async function encodeItems(
  info: Kind,
  { entries }: ListResult,
  form: ResponseFormat,
  markActive?: () => void,
): Promise<ListItems | undefined> {
  const shared = sharedBytesOf(info, form);
  if (!shared) return undefined;
  const encodeRow = isTable(form.negotiated) ? rowEncoderOf(info, entries, form) : undefined;
  const encoded = new ListItems(encodingName(form), entries, shared);
  const encode = (entry: Entry): void => {
    encoded.add(entry);
    if (encodeRow) encoded.rows.push(encodeRow(entry));
  };
  await forEachInSlices(entries, encode, markActive);
  return encoded;
}

/**
 * Encodes a list from its entries' cached encodings.
 * @param prepared the result of `encodeItems`, which is ignored if it is of another form
 */
export function encodeList(
  info: Kind,
  list: ListResult,
  form: ResponseFormat,
  prepared?: ListItems,
): Uint8Array[] {
  const { negotiated: n, encoder } = form;
  if (n.as?.kind === "PartialObjectMetadata")
    throw notAcceptableWithMessage(
      "you requested PartialObjectMetadata, but the requested object is a list",
    );
  const metadata = {
    resourceVersion: list.resourceVersion,
    ...(list.continue ? { continue: list.continue } : {}),
    ...(list.remainingItemCount === undefined
      ? {}
      : { remainingItemCount: list.remainingItemCount }),
    ...(list.shardInfo && { shardInfo: list.shardInfo }),
  };
  const { entries } = list;
  const shared = sharedBytesOf(info, form);
  const encoded = prepared?.encoding === encodingName(form) ? prepared : undefined;
  const parts = shared && (encoded?.items ?? entries.map(shared));
  if (isTable(n)) {
    if (!parts) return [encoder.object(table(info, form, metadata, entries))];
    const heads = encoded?.rows ?? entries.map(rowEncoderOf(info, entries, form));
    const rows = heads.map((head, i) => [head, parts[i]!, closeBrace]);
    return withElements(table(info, form, metadata, []), rows);
  }
  if (isPartial(n)) {
    const type = { kind: "PartialObjectMetadataList", apiVersion: metaVersion(form) };
    if (parts) return encoder.partial!.list(type, metadata, parts);
    const items = entries.map((e) => toPartialMetadata(form, e.object));
    return [encoder.object({ ...type, metadata, items })];
  }
  if (parts) return encoder.list!(info, metadata, parts);
  return [
    encoder.object(
      listOf(
        info,
        metadata,
        list.entries.map((e) => asListItem(info, e, form)),
      ),
    ),
  ];
}

/** Like `encodeList`, with the items apart. Only for compact JSON and protobuf, and not a table. */
export function splitList(
  info: Kind,
  list: ListResult,
  form: ResponseFormat,
  encoded: ListItems,
): SplitList {
  const { as, format } = form.negotiated;
  const prefix = typeMetaPrefixOf(info);
  const stripsTypeMeta = format === "json" && !as && !itemsHaveKind(info);
  const partsOf = (item: Uint8Array): Uint8Array[] =>
    stripsTypeMeta && prefix.compare(item, 0, prefix.length) === 0
      ? [openBrace, item.subarray(prefix.length)]
      : [item];
  return {
    withoutItems: joined(encodeList(info, { ...list, entries: [] }, form)),
    itemKind: as
      ? { apiVersion: metaVersion(form), kind: "PartialObjectMetadata" }
      : { apiVersion: apiVersion(info), kind: info.kind },
    items: encoded.items.map(partsOf),
    source: encoded,
  };
}

interface CachedFrame {
  readonly type: string;
  readonly info: Kind;
  readonly encoder: Encoder;
  /** The version of PartialObjectMetadata, if that replaces the object. */
  readonly partial: string | undefined;
  readonly bytes: Uint8Array;
  /** The entry's frame in another form. */
  readonly other: CachedFrame | undefined;
}

/** The cache holds the changes that some watchers have received and others have not yet. */
const MAX_CACHED_FRAMES = 2048;
const MAX_CACHED_BYTES = 8 * 1024 * 1024;
const frameCache = new Map<Entry, CachedFrame>();
let cachedBytes = 0;

export function dropCachedFrames(): void {
  if (cachedBytes > 0) frameCache.clear();
  cachedBytes = 0;
}

/** What one watcher holds while it waits for a slow reader, unless a single frame is larger. */
export const MAX_CHUNK_BYTES = 256 * 1024;
/** A byte stream gets a larger object in pieces of this size, which keeps its send buffer small. */
const PIECE_BYTES = 64 * 1024;

const joined = (parts: readonly Uint8Array[]): Uint8Array =>
  parts.length === 1 ? parts[0]! : Buffer.concat(parts);

/** Turns the events of one watch into frames. */
export class EventEncoder {
  readonly #info: Kind;
  readonly #form: ResponseFormat;
  #first = true;

  constructor(info: Kind, form: ResponseFormat) {
    this.#info = info;
    this.#form = form;
  }

  /**
   * Encodes events as they are taken, and joins small frames into chunks. A large frame is not
   * copied, so watchers that wait to send it share it.
   */
  *chunks(items: readonly WatchItem[], isByteStream = false): Generator<Uint8Array> {
    let frames: Uint8Array[] = [];
    let size = 0;
    for (const item of items) {
      const parts = isByteStream ? this.#partsIfLarge(item) : undefined;
      if (parts) {
        if (size > 0) yield joined(frames.splice(0));
        size = 0;
        for (const part of parts)
          for (let at = 0; at < part.length; at += PIECE_BYTES)
            yield part.subarray(at, at + PIECE_BYTES);
        continue;
      }
      const frame = this.frame(item);
      if (size > 0 && size + frame.length > MAX_CHUNK_BYTES) {
        yield joined(frames);
        frames = [];
        size = 0;
      }
      frames.push(frame);
      size += frame.length;
    }
    if (size > 0) yield joined(frames);
  }

  /** The frame of a large object, around the bytes that its entry has cached. */
  #partsIfLarge(item: WatchItem): Uint8Array[] | undefined {
    const { negotiated } = this.#form;
    if (!("entry" in item) || negotiated.as || negotiated.format === "yaml") return undefined;
    const bytes = itemOf(this.#info, item.entry, this.#form);
    return bytes.length <= PIECE_BYTES ? undefined : this.#partsAround(item.type, bytes);
  }

  #partsAround(type: string, bytes: Uint8Array): Uint8Array[] {
    const { encoder } = this.#form;
    return (
      encoder.itemEvent?.(type, this.#info, bytes) ??
      encoder.event(type, encoder.wrapItem(this.#info, bytes))
    );
  }

  /** Like `frame`, but undefined for an object that `chunks` sends in pieces. */
  smallFrame(item: WatchItem): Uint8Array | undefined {
    const cached = this.#cachedFrame(item);
    if (cached && cached.length <= PIECE_BYTES) return cached;
    return this.#partsIfLarge(item) ? undefined : this.frame(item);
  }

  /** Except for tables, all watchers that use the same encoding share an object's frame. */
  frame(item: WatchItem): Uint8Array {
    const cached = this.#cachedFrame(item);
    if (cached) return cached;
    const { encoder, negotiated: n } = this.#form;
    const bytes = joined(
      "entry" in item && !n.as
        ? this.#partsAround(item.type, itemOf(this.#info, item.entry, this.#form))
        : encoder.event(item.type, this.#bytes(item)),
    );
    if (!("entry" in item) || isTable(n)) return bytes;
    if (frameCache.size >= MAX_CACHED_FRAMES || cachedBytes >= MAX_CACHED_BYTES) dropCachedFrames();
    const { type, entry } = item;
    const other = frameCache.get(entry);
    frameCache.set(entry, {
      type,
      info: this.#info,
      encoder,
      partial: n.as?.version,
      bytes,
      other,
    });
    // The cache also keeps the entry in memory.
    cachedBytes += Math.max(bytes.length, entry.storedBytes);
    return bytes;
  }

  #cachedFrame(item: WatchItem): Uint8Array | undefined {
    const { encoder, negotiated: n } = this.#form;
    if (!("entry" in item) || isTable(n)) return undefined;
    for (let frame = frameCache.get(item.entry); frame; frame = frame.other)
      if (
        frame.type === item.type &&
        frame.info === this.#info &&
        frame.encoder === encoder &&
        frame.partial === n.as?.version
      )
        return frame.bytes;
    return undefined;
  }

  #bytes(item: WatchItem): Uint8Array {
    const { negotiated: n, encoder } = this.#form;
    if (item.type === "ERROR") return encoder.object(item.status);
    if (item.type === "BOOKMARK")
      return encoder.object(this.#bookmark(item.resourceVersion, item.initialEventsEnd));
    if (isPartial(n)) return encoder.object(toPartialMetadata(this.#form, item.entry.object));
    const first = this.#first;
    this.#first = false;
    const { resourceVersion } = item.entry.object.metadata;
    return encoder.object(table(this.#info, this.#form, { resourceVersion }, item.entry, first));
  }

  #bookmark(resourceVersion: string, initialEventsEnd?: boolean): object {
    const { negotiated: n } = this.#form;
    const mark = bookmark(
      this.#info.kind,
      apiVersion(this.#info),
      resourceVersion,
      initialEventsEnd,
    );
    if (isPartial(n)) return toPartialMetadata(this.#form, mark);
    if (!isTable(n)) return mark;
    const rows = [
      {
        cells: printerOf(this.#info, this.#form).columns.map(() => ""),
        object: toPartialMetadata(this.#form, mark),
      },
    ];
    return { ...table(this.#info, this.#form, { resourceVersion }, [], false), rows };
  }
}
