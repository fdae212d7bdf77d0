// The REST API on resources: HTTP in, the verbs of api.ts, HTTP out.

import { mediaTypes, metaTransforms, negotiate, patchMediaTypes, streamTypes } from "../../api/codec/media.ts";
import { decodeParameters } from "../../api/codec/query.ts";
import { allFormats, type Kind, patchTypesOf } from "../../api/kinds/model/kind.ts";
import { badRequest, methodNotAllowed, notAcceptable, type Status, StatusError } from "../../api/status.ts";
import type { PatchType } from "../../client/transport.ts";
import type { RequestContext, UserInfo } from "../model/request.ts";
import { yamlOf } from "../offload/codec.ts";
import type { Deleted, DeleteOptions } from "../registry/delete.ts";
import type { Watcher } from "../registry/watch.ts";
import type { Entry } from "../storage/entry.ts";
import { successMeta } from "../subresources/success.ts";
import type { Api } from "../verbs/api.ts";
import { patchOf, readBody } from "./body.ts";
import {
  EventEncoder,
  encodeEntry,
  encodeItems,
  encodeList,
  encoderOf,
  type Form,
  type IncludeObject,
  jsonEncoder,
  terminated,
  wantsPretty,
} from "./encode.ts";
import type { Incoming } from "./incoming.ts";
import type { ResourcePath } from "./path.ts";
import { deleteOptions, listOptions, wantsWatch, watchOptions, writeOptions } from "./query.ts";
import { Reply } from "./reply.ts";
import type { Warnings } from "./warnings.ts";

/** A longer timer would fire at once. */
const MAX_TIMER_MS = 2 ** 31 - 1;
/** Events that are encoded before their reader has taken those before: thousands may wait for a slow one. */
const FRAMES_AT_ONCE = 100;

export interface ResourceRequest {
  readonly incoming: Incoming;
  readonly user: UserInfo;
  readonly target: ResourcePath;
  readonly query: URLSearchParams;
  /** The path had the old /watch/ form. */
  readonly oldWatch: boolean;
}

const withoutTable = metaTransforms.filter((t) => t.kind !== "Table");

/** Only what can be listed has columns, and of subresources those that upstream gives them: 406 for the others. */
const hasTable = (kind: Kind | undefined, subresource: string | undefined) =>
  subresource ? subresource === "status" || subresource === "scale" : !kind || kind.verbs.includes("list");

/** How the answer is written: in a format that the kind has, or any where it is turned into a table or the like. */
async function formOf(api: Api, { incoming, query, target }: ResourceRequest, kind: Kind | undefined, stream = false): Promise<Form> {
  const { formats = allFormats } = kind ?? {};
  const transforms = hasTable(kind, target.subresource) ? metaTransforms : withoutTable;
  const negotiated = negotiate(incoming.header("accept"), { formats, transformed: allFormats, transforms, stream });
  if (!negotiated) throw notAcceptable(formats.map((f) => mediaTypes[f]));
  negotiated.pretty = !stream && (negotiated.pretty || wantsPretty(incoming, query));
  const { includeObject: include = "" } = decodeParameters(query, ["includeObject"]);
  if (negotiated.as?.kind === "Table" && !["", "None", "Metadata", "Object"].includes(include))
    throw badRequest(`unrecognized includeObject value: ${JSON.stringify(include)}`);
  const encoder = await encoderOf(negotiated.format, negotiated.pretty);
  return { negotiated, include: (include || "Metadata") as IncludeObject, encoder, version: api.registry.gates.version };
}

/** What an answer's body is made of, in any form. */
type Encode = (form: Form) => Uint8Array | Uint8Array[];

const joined = (payload: Uint8Array | Uint8Array[]) => (payload instanceof Uint8Array ? Buffer.from(payload) : Buffer.concat(payload));

function answer(request: ResourceRequest, code: number, form: Form, encode: Encode, warnings: Warnings): Reply | Promise<Reply> {
  request.incoming.resumed?.();
  const { format } = form.negotiated;
  const { audit } = request.incoming;
  const fields = { "content-type": mediaTypes[format], "cache-control": "no-cache, private", ...warnings.fields };
  const isAudited = audit?.keeps("RequestResponse");
  if (format !== "yaml" && !isAudited) return new Reply(code, fields, terminated(form.negotiated, encode(form)));
  // The audit log has bodies as JSON, whatever the client asked for, and YAML is made from JSON.
  const json = joined(encode({ ...form, negotiated: { ...form.negotiated, format: "json", pretty: false }, encoder: jsonEncoder }));
  if (isAudited) audit!.answered(json.toString());
  if (format !== "yaml") return new Reply(code, fields, terminated(form.negotiated, encode(form)));
  return yamlOf(json, request.user.name).then((yaml) => new Reply(code, fields, yaml));
}

/**
 * Answers a request for a resource.
 * @param warnings gets what the client is warned of, which a refusal tells too
 */
export async function handleResource(api: Api, request: ResourceRequest, warnings: Warnings): Promise<Reply> {
  const { incoming, target, query } = request;
  const kind = api.kind(target);
  if (kind?.deprecated) warnings.add(kind.deprecated);
  const named = target.name !== undefined;
  const { audit } = incoming;
  if (kind?.deprecated) audit?.annotate("k8s.io/deprecated", "true");
  const asking: RequestContext = {
    user: request.user,
    audit,
    resumed: incoming.resumed,
    waits: incoming.waits,
    warn: (text) => warnings.add(text),
  };
  const writing = (...[kind, patch]: [Parameters<typeof writeOptions>[0], PatchType?]): RequestContext => ({
    ...asking,
    ...writeOptions(kind, query, incoming.header("user-agent") ?? "", patch),
  });
  switch (incoming.method) {
    case "GET":
    case "HEAD": {
      if (request.oldWatch || (wantsWatch(query) && !named)) return startWatch(api, request, asking, warnings);
      const form = await formOf(api, request, kind);
      if (!named) {
        const list = await api.list(asking, target, listOptions(query));
        const info = api.listKind(target);
        await encodeItems(info, list, form, incoming.resumed);
        return answer(request, 200, form, (f) => encodeList(info, list, f), warnings);
      }
      if (decodeParameters(query, ["export"]).export)
        throw badRequest("the export parameter, deprecated since v1.14, is no longer supported");
      const entry = await api.get(asking, target as Named, query.get("resourceVersion") ?? undefined);
      return answer(request, 200, form, (f) => encodeEntry(api.bodyKind(target), entry, f), warnings);
    }
    case "POST": {
      const form = await formOf(api, request, kind);
      const { entry } = await api.create(writing("CreateOptions"), target, () => needBody(request, kind));
      return written(
        api,
        request,
        entry,
        entry.object.kind === "Status" ? ((entry.object as unknown as Status).code ?? 201) : 201,
        form,
        warnings,
      );
    }
    case "PUT": {
      needName(target);
      const form = await formOf(api, request, kind);
      const { entry, created } = await api.update(writing("UpdateOptions"), target as Named, () => needBody(request, kind));
      return written(api, request, entry, created ? 201 : 200, form, warnings);
    }
    case "PATCH": {
      needName(target);
      const form = await formOf(api, request, kind);
      const { type, read } = patchOf(request, kind ? patchTypesOf(kind) : patchMediaTypes, api.registry.gates, isCustom(kind));
      const { entry, created } = await api.patch(writing("PatchOptions", type), target as Named, type, read);
      return written(api, request, entry, created ? 201 : 200, form, warnings);
    }
    case "DELETE": {
      const form = await formOf(api, request, kind);
      let options: DeleteOptions = {};
      const read = async () => {
        const body = await readBody(request, "DeleteOptions");
        if (body) audit?.sent(body.value);
        options = deleteOptions(query, body);
        return options;
      };
      if (named) {
        const deleted = await api.delete(asking, target as Named, read);
        return deletion(api, request, deleted, options, form, warnings);
      }
      const { entries, resourceVersion } = await api.deleteCollection(asking, target, read, listOptions(query));
      return answer(request, 200, form, (f) => encodeList(api.listKind(target), { entries, resourceVersion }, f), warnings);
    }
    default:
      throw methodNotAllowed();
  }
}

type Named = ResourcePath & { name: string };

function needName(target: ResourcePath): void {
  if (target.name === undefined) throw methodNotAllowed();
}

const isCustom = (kind: Kind | undefined) => kind?.schema.own !== undefined;

async function needBody(request: ResourceRequest, kind: Kind | undefined) {
  const body = await readBody(request, kind?.kind ?? "", isCustom(kind));
  if (!body) throw badRequest("the body of the request is empty");
  return body;
}

function written(api: Api, request: ResourceRequest, entry: Entry, code: number, form: Form, warnings: Warnings): Reply | Promise<Reply> {
  const { target, incoming } = request;
  if (entry.object.kind === "Status") incoming.audit?.answeredBy(entry.object as unknown as Status);
  const encode: Encode = (f) => encodeEntry(api.bodyKind(target), entry.passing, f);
  return answer(request, code, form, encode, warnings);
}

function deletion(
  api: Api,
  request: ResourceRequest,
  { entry, gone, unreadable }: Deleted,
  options: DeleteOptions,
  form: Form,
  warnings: Warnings,
): Reply | Promise<Reply> {
  const resource = api.resource(request.target);
  const waiting = !gone && options.orphanDependents === false;
  if (!gone || (resource.info.returnsDeleted && !unreadable))
    return answer(request, waiting ? 202 : 200, form, (f) => encodeEntry(resource.info, entry, f), warnings);
  const { name, uid } = entry.object.metadata;
  const { group, plural } = resource.info;
  const status = {
    kind: "Status",
    apiVersion: "v1",
    metadata: successMeta(entry, api.registry.gates),
    status: "Success",
    details: { name, ...(group ? { group } : {}), kind: plural, uid },
  };
  request.incoming.audit?.answeredBy(status as Status);
  return answer(request, 200, { ...form, negotiated: { ...form.negotiated, as: undefined } }, (f) => f.encoder.object(status), warnings);
}

async function startWatch(api: Api, request: ResourceRequest, context: RequestContext, warnings: Warnings): Promise<Reply> {
  const { target, query } = request;
  const form = await formOf(api, request, api.kind(target), true);
  const options = watchOptions(query);
  const info = api.bodyKind(target);
  let watcher: Watcher | undefined;
  let failure: Status | undefined;
  try {
    const opened = await api.watch(context, target, options);
    const forget = request.incoming.followFaults?.((error) => opened.abort(error?.status));
    if (forget) opened.onEnd(forget);
    watcher = opened;
  } catch (error) {
    // A version that is gone is told as an event of the watch, as upstream's cache does.
    if (!(error instanceof StatusError) || error.code !== 410) throw error;
    failure = error.status;
  }
  const events = new EventEncoder(info, form);
  const seconds = options.timeoutSeconds || api.registry.parts.minWatchSeconds * (1 + Math.random());
  const reply = new Reply(
    200,
    { "content-type": streamTypes[form.negotiated.format], "cache-control": "no-cache, private", ...warnings.fields },
    async (sink) => {
      sink.flush();
      if (!watcher) {
        await sink.write(events.frames([{ type: "ERROR", status: failure! }]));
        return;
      }
      const stop = () => watcher.close();
      const timer = setTimeout(stop, Math.max(0, Math.min(seconds * 1000, MAX_TIMER_MS)));
      sink.signal.addEventListener("abort", stop);
      const undo = sink.whenEnding(stop);
      try {
        if (sink.signal.aborted) return;
        for (let batch = await watcher.next(); batch; batch = await watcher.next()) {
          for (let at = 0; at < batch.length && !sink.signal.aborted; at += FRAMES_AT_ONCE)
            await sink.write(events.frames(batch.length > FRAMES_AT_ONCE ? batch.slice(at, at + FRAMES_AT_ONCE) : batch));
        }
      } finally {
        clearTimeout(timer);
        sink.signal.removeEventListener("abort", stop);
        undo();
        watcher.close();
      }
    },
  );
  reply.isCompressible = options.sendInitialEvents === true && api.registry.gates.enabled("WatchListCompression");
  return reply;
}
