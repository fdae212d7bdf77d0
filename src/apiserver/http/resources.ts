// The REST handlers, which translate between HTTP and the verbs in verbs/api.ts.

import { mediaTypes, metaTransforms, negotiate, streamTypes } from "../../api/codec/media.ts";
import { decodeParameters } from "../../api/codec/query.ts";
import { allFormats, type Kind, patchTypesOf } from "../../api/kinds/model/kind.ts";
import { scaleTable } from "../../api/printers/scale.ts";
import { badRequest, notAcceptable, type Status, StatusError } from "../../api/status.ts";
import type { ListOptions, WatchOptions } from "../../client/transport.ts";
import { Buffer } from "../../platform/buffer.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { RequestContext, UserInfo } from "../model/request.ts";
import { jsonToYaml } from "../offload/codec.ts";
import { requireCustomType } from "../registry/body.ts";
import type { DeleteOptions, DeleteResult } from "../registry/delete.ts";
import type { ListResult } from "../registry/read.ts";
import type { Watcher } from "../registry/watch.ts";
import type { Entry } from "../storage/entry.ts";
import { successMeta } from "../subresources/success.ts";
import type { Api } from "../verbs/api.ts";
import { checkServed, unknownPath } from "../verbs/served.ts";
import { patchOf, readBody, readOptionalBody } from "./body.ts";
import {
  EventEncoder,
  encodeEntry,
  encodeItems,
  encodeList,
  encoderOf,
  type IncludeObject,
  jsonEncoder,
  MAX_CHUNK_BYTES,
  type ResponseFormat,
  splitList,
  wantsPretty,
  withTrailingNewline,
} from "./encode.ts";
import type { Incoming } from "./incoming.ts";
import type { ResourcePath } from "./path.ts";
import { deleteOptions, listOptions, watchOptions, writeOptions } from "./query.ts";
import { Reply } from "./reply.ts";
import { attributesOf } from "./request-info.ts";
import type { Warnings } from "./warnings.ts";
import { fanOut } from "./watch-sender.ts";

/** The longest delay of setTimeout. A longer one would fire immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;

export interface ResourceRequest {
  readonly incoming: Incoming;
  readonly user: UserInfo;
  readonly target: ResourcePath;
  readonly query: URLSearchParams;
  /** The RBAC verb, or "" for an unsupported method. */
  readonly verb: string;
  /** Collects warnings, which are also sent with an error. */
  readonly warnings: Warnings;
}

const streamFormats = ["json", "protobuf"] as const;

const withoutTable = metaTransforms.filter((t) => t.kind !== "Table");

/**
 * Only listable kinds and the status and scale subresources have tables. Any other request that
 * accepts only a Table gets 406.
 */
const hasTable = (kind: Kind | undefined, subresource: string | undefined) =>
  subresource
    ? subresource === "status" || subresource === "scale"
    : !kind || kind.verbs.includes("list");

/**
 * Negotiates the response format. A transformed response, such as a Table, is not limited to the
 * kind's formats.
 */
function negotiateFormat(
  { incoming, query, target }: ResourceRequest,
  kind: Kind | undefined,
  stream: boolean,
): Pick<ResponseFormat, "negotiated" | "include"> {
  const { formats = allFormats } = kind ?? {};
  const transforms = hasTable(kind, target.subresource) ? metaTransforms : withoutTable;
  const negotiated = negotiate(incoming.header("accept"), {
    formats,
    transformFormats: allFormats,
    transforms,
    stream,
  });
  if (!negotiated) throw notAcceptable(formats.map((f) => mediaTypes[f]));
  if (stream && !streamTypes[negotiated.format])
    throw notAcceptable(streamFormats.map((f) => `${mediaTypes[f]};stream=watch`));
  negotiated.pretty = !stream && (negotiated.pretty || wantsPretty(incoming, query));
  const { includeObject: include = "" } = decodeParameters(query, ["includeObject"]);
  if (negotiated.as?.kind === "Table" && !["", "None", "Metadata", "Object"].includes(include))
    throw badRequest(`unrecognized includeObject value: ${JSON.stringify(include)}`);
  return { negotiated, include: (include || "Metadata") as IncludeObject };
}

/** Encodes a response body in a given format. */
type Encode = (form: ResponseFormat) => Uint8Array | Uint8Array[];

const asCompactJson = (form: ResponseFormat): ResponseFormat => ({
  ...form,
  negotiated: { ...form.negotiated, format: "json", pretty: false },
  encoder: jsonEncoder,
});

function respond(
  request: ResourceRequest,
  code: number,
  form: ResponseFormat,
  encode: Encode,
): Reply | Promise<Reply> {
  request.incoming.state.markActive?.();
  const { format } = form.negotiated;
  const { audit } = request.incoming.state;
  const fields = {
    "content-type": mediaTypes[format],
    "cache-control": "no-cache, private",
    ...request.warnings.headerFields,
  };
  const isAudited = audit?.hasLevel("RequestResponse");
  if (format !== "yaml" && !isAudited)
    return new Reply(code, fields, withTrailingNewline(form.negotiated, encode(form)));
  // Encode as JSON first: the audit log always records bodies as JSON, and YAML responses are
  // converted from JSON.
  const json = [encode(asCompactJson(form))].flat();
  if (isAudited) audit!.logResponseObject(Buffer.concat(json).toString());
  if (format !== "yaml")
    return new Reply(code, fields, withTrailingNewline(form.negotiated, encode(form)));
  return jsonToYaml(json, request.user.name).then((yaml) => new Reply(code, fields, yaml));
}

async function respondWithList(
  request: ResourceRequest,
  info: Kind,
  list: ListResult,
  form: ResponseFormat,
): Promise<Reply> {
  const itemForm = form.negotiated.format === "yaml" ? asCompactJson(form) : form;
  const { state } = request.incoming;
  const items = await encodeItems(info, list, itemForm, state.markActive);
  state.listItems = items;
  const reply = await respond(request, 200, form, (f) => encodeList(info, list, f, items));
  if (items) reply.splitList = () => splitList(info, list, form, items);
  return reply;
}

/** A request's headers and query. */
interface Parsed {
  readonly kind: Kind | undefined;
  readonly context: RequestContext;
  readonly form: ResponseFormat;
  readonly selection: ListOptions;
  readonly patch: ReturnType<typeof patchOf> | undefined;
}

/** Serves one verb. The method of `Api` that it calls authorizes the request. */
export type VerbHandler = (api: Api, request: ResourceRequest, parsed: Parsed) => Promise<Reply>;

/** Parses a resource request, and passes it to the handler of its verb. */
export async function handleResource(
  api: Api,
  request: ResourceRequest,
  handler: VerbHandler,
): Promise<Reply> {
  const { incoming, target, verb, warnings } = request;
  const { audit, markActive, waitTracker, deadline, requestInfo } = incoming.state;
  let kind = api.kind(target);
  if (!kind) {
    // Another API server may already have reported the CRD as established.
    await api.whenServed(target.group);
    kind = api.kind(target);
  }
  const context: RequestContext = {
    user: request.user,
    authorizesWithoutSelector: requestInfo.isLegacyWatch,
    audit,
    markActive,
    waitTracker,
    deadline,
    warn: (text) => warnings.add(text),
  };
  let parsed: Parsed;
  try {
    parsed = await parse(api, request, kind, context);
  } catch (error) {
    // An unauthorized user must get 403 rather than the parse error.
    await api.authorize(
      context,
      verb,
      target,
      attributesOf(requestInfo, incoming.method, request.user).resource,
    );
    throw error;
  }
  return await handler(api, request, parsed);
}

export const getResource: VerbHandler = async (api, request, { context, form }) => {
  const { target, query } = request;
  if (decodeParameters(query, ["export"]).export)
    throw badRequest("the export parameter, deprecated since v1.14, is no longer supported");
  const entry = await api.get(context, target as Named, query.get("resourceVersion") ?? undefined);
  return respond(request, 200, form, (f) => encodeEntry(api.bodyKind(target), entry, f));
};

export const listResource: VerbHandler = async (api, request, { context, form, selection }) => {
  const list = await api.list(context, request.target, selection);
  return respondWithList(request, api.listKind(request.target), list, form);
};

export const createResource: VerbHandler = async (api, request, { kind, context, form }) => {
  const { entry } = await api.create(context, request.target, () => requireBody(request, kind));
  const code =
    entry.object.kind === "Status" ? ((entry.object as unknown as Status).code ?? 201) : 201;
  return respondToWrite(api, request, entry, code, form);
};

export const updateResource: VerbHandler = async (api, request, { kind, context, form }) => {
  const { entry, created } = await api.update(context, request.target as Named, () =>
    requireBody(request, kind),
  );
  return respondToWrite(api, request, entry, created ? 201 : 200, form);
};

export const patchResource: VerbHandler = async (api, request, { context, form, patch }) => {
  const { entry, created } = await api.patch(
    context,
    request.target as Named,
    patch!.type,
    patch!.read,
  );
  return respondToWrite(api, request, entry, created ? 201 : 200, form);
};

async function readDeleteOptions(request: ResourceRequest): Promise<DeleteOptions> {
  const body = await readOptionalBody(request, "DeleteOptions");
  if (body)
    request.incoming.state.audit?.logRequestBody({
      kind: "DeleteOptions",
      apiVersion: "meta.k8s.io/v1",
      ...(body.value as object),
    });
  return deleteOptions(request.query, body);
}

export const deleteResource: VerbHandler = async (api, request, { context, form }) => {
  let options: DeleteOptions = {};
  const deleted = await api.delete(context, request.target as Named, async () => {
    options = await readDeleteOptions(request);
    return options;
  });
  return respondToDelete(api, request, deleted, options, form);
};

export const deleteCollection: VerbHandler = async (api, request, { context, form, selection }) => {
  const { target } = request;
  const deleted = await api.deleteCollection(
    context,
    target,
    () => readDeleteOptions(request),
    selection,
  );
  return respondWithList(request, api.listKind(target), deleted, form);
};

type Named = ResourcePath & { name: string };

const optionKinds: Readonly<Record<string, Parameters<typeof writeOptions>[0]>> = {
  create: "CreateOptions",
  update: "UpdateOptions",
  patch: "PatchOptions",
};

/** Validates the method and path, and parses the headers and query. */
async function parse(
  api: Api,
  request: ResourceRequest,
  kind: Kind | undefined,
  context: RequestContext,
): Promise<Parsed> {
  const { incoming, target, query, verb } = request;
  // Upstream ignores what follows a custom resource's subresource.
  if (target.proxyPath !== undefined && !kind?.definition) throw unknownPath();
  checkServed(kind, verb, target);
  if (kind?.deprecated) {
    request.warnings.add(kind.deprecated);
    context.audit?.annotate("k8s.io/deprecated", "true");
  }
  const isList = verb === "list" || verb === "deletecollection";
  const selection: ListOptions =
    verb === "watch" ? watchOptions(query, api.registry.gates) : isList ? listOptions(query) : {};
  const patch =
    verb === "patch" ? patchOf(request, patchTypesOf(kind!), api.registry.gates) : undefined;
  const { negotiated, include } = negotiateFormat(request, kind, verb === "watch");
  const encoder = await encoderOf(negotiated.format, negotiated.pretty);
  const form: ResponseFormat = {
    negotiated,
    include,
    encoder,
    version: api.registry.gates.version,
    now: api.registry.now,
    printer: target.subresource === "scale" ? scaleTable(kind!) : undefined,
  };
  const options =
    optionKinds[verb] &&
    writeOptions(optionKinds[verb], query, incoming.header("user-agent") ?? "", patch?.type);
  return { kind, form, selection, patch, context: options ? { ...context, ...options } : context };
}

async function requireBody(request: ResourceRequest, kind: Kind | undefined) {
  const body = await readBody(request, kind?.kind ?? "");
  if (!body) throw badRequest("the body of the request is empty");
  if (kind?.definition && request.target.subresource !== "scale")
    requireCustomType(kind, body.value);
  return body;
}

function respondToWrite(
  api: Api,
  request: ResourceRequest,
  entry: Entry,
  code: number,
  form: ResponseFormat,
): Reply | Promise<Reply> {
  const { target, incoming } = request;
  if (entry.object.kind === "Status")
    incoming.state.audit?.logResponseStatus(entry.object as unknown as Status);
  const encode: Encode = (f) => encodeEntry(api.bodyKind(target), entry.forResponse, f);
  return respond(request, code, form, encode);
}

function respondToDelete(
  api: Api,
  request: ResourceRequest,
  { entry, deletedImmediately, unreadable }: DeleteResult,
  options: DeleteOptions,
  form: ResponseFormat,
): Reply | Promise<Reply> {
  const resource = api.resource(request.target);
  const waiting = !deletedImmediately && options.orphanDependents === false;
  if (!deletedImmediately || (resource.info.returnDeletedObject && !unreadable))
    return respond(request, waiting ? 202 : 200, form, (f) => encodeEntry(resource.info, entry, f));
  const { name, uid } = entry.object.metadata;
  const { group, plural } = resource.info;
  const status = {
    kind: "Status",
    apiVersion: "v1",
    metadata: successMeta(entry, api.registry.gates),
    status: "Success",
    details: { name, ...(group ? { group } : {}), kind: plural, uid },
  };
  request.incoming.state.audit?.logResponseStatus(status as Status);
  return respond(
    request,
    200,
    { ...form, negotiated: { ...form.negotiated, as: undefined } },
    (f) => f.encoder.object(status),
  );
}

export const watchResource: VerbHandler = async (api, request, { context, form, selection }) => {
  const { target, warnings } = request;
  const options = selection as WatchOptions;
  const info = api.bodyKind(target);
  let watcher: Watcher | undefined;
  let source: Pick<Watcher, "next">;
  let failure: Status | undefined;
  try {
    const opened = await api.watch(context, target, options);
    const abort = (error: StatusError | undefined) => opened.abort(error?.status);
    const faultWatch = request.incoming.state.registerWatchForFaults?.(
      { next: () => opened.next(), sizeOf: () => opened.lastBatchBytes },
      abort,
    );
    for (const undo of [
      faultWatch?.unregister,
      request.incoming.state.subscribeToRevocation?.(abort),
    ])
      if (undo) opened.onClose(undo);
    source = faultWatch ?? opened;
    watcher = opened;
  } catch (error) {
    // As upstream's cache does, report an expired resourceVersion as a watch event.
    if (!(error instanceof StatusError) || error.code !== 410) throw error;
    failure = error.status;
  }
  const events = new EventEncoder(info, form);
  const seconds =
    options.timeoutSeconds || api.registry.dependencies.minWatchSeconds * (1 + Math.random());
  const reply: Reply = new Reply(
    200,
    {
      "content-type": streamTypes[form.negotiated.format]!,
      "cache-control": "no-cache, private",
      ...warnings.headerFields,
    },
    async (sink) => {
      sink.flush();
      if (!watcher) {
        await sink.write(events.frame({ type: "ERROR", status: failure! }));
        return;
      }
      const stop = () => watcher.close();
      const timer = setTimeout(stop, Math.max(0, Math.min(seconds * 1000, MAX_TIMER_MS)));
      sink.signal.addEventListener("abort", stop);
      const undo = sink.onShutdown(stop);
      try {
        if (sink.signal.aborted) return;
        const usesFanOut = sink.connection !== undefined && source === watcher;
        // Initial events are compressed in large chunks.
        if (usesFanOut && !reply.isCompressible) return await fanOut.send(watcher, events, sink);
        for (let batch = await source.next(); batch; batch = await source.next()) {
          let bytesInTurn = 0;
          for (const chunk of events.chunks(batch, sink.isByteStream)) {
            if (sink.signal.aborted) break;
            await sink.write(chunk);
            bytesInTurn += chunk.length;
            if (bytesInTurn < MAX_CHUNK_BYTES) continue;
            // A reader that keeps up never makes the write wait.
            await nextTurn();
            bytesInTurn = 0;
          }
          if (usesFanOut) return await fanOut.send(watcher, events, sink);
        }
      } finally {
        clearTimeout(timer);
        sink.signal.removeEventListener("abort", stop);
        undo();
        watcher.close();
      }
    },
  );
  reply.isCompressible =
    options.sendInitialEvents === true && api.registry.gates.enabled("WatchListCompression");
  return reply;
};
