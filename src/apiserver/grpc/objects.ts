// kubun.cluster.v1.Objects: the verbs of the REST API, for objects of any kind.

import { builtinSchema, decodeProtobuf, isProtobuf } from "../../api/codec/protobuf-decode.ts";
import type { KubeObject } from "../../api/object.ts";
import { patchContentTypes, queryOf } from "../../client/path.ts";
import { Buffer } from "../../platform/buffer.ts";
import {
  type Encoding,
  Objects,
  type WatchRequest,
} from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { type PreparedMessage, raw } from "../../rpc/model/raw.ts";
import { type Service, service } from "../../rpc/model/service.ts";
import { bodyOf } from "./bodies.ts";
import { codecFor } from "./codecs.ts";
import { invalidArgument } from "./errors.ts";
import { deleteResponse, kubeObject, listResponse } from "./messages.ts";
import {
  acceptOf,
  contentTypeOf,
  deleteBody,
  listQuery,
  type WriteRequest,
  watchQuery,
  writeQuery,
} from "./options.ts";
import type { ObjectLocation, RestPathResolver } from "./paths.ts";
import type { Caller, RestBridge, RestRequest } from "./rest.ts";
import { WatchCall } from "./watch-call.ts";
import { type RunWatch, WatchStreams } from "./watch-streams.ts";

const JSON_TYPE = "application/json";

interface Write {
  method: "POST" | "PUT" | "PATCH";
  location: ObjectLocation;
  body: string;
  contentType?: string;
}

/** Whether a deleted object still exists, waiting for its grace period or finalizers. */
function isPending(body: Uint8Array): boolean {
  const object: KubeObject & { spec?: { finalizers?: string[] } } = isProtobuf(body)
    ? decodeProtobuf(body, builtinSchema)
    : JSON.parse(Buffer.from(body).toString());
  const { deletionTimestamp, deletionGracePeriodSeconds, finalizers } = object.metadata ?? {};
  return (
    deletionTimestamp !== undefined &&
    Boolean(deletionGracePeriodSeconds || finalizers?.length || object.spec?.finalizers?.length)
  );
}

export function objectsService(rest: RestBridge, paths: RestPathResolver): Service {
  const pathFor = (caller: Caller, location: ObjectLocation): Promise<string> =>
    paths.resolve(location).catch(async (error: unknown) => {
      // The error reveals which kinds are served, so first check that the caller may read
      // discovery.
      await rest.request(caller, { path: "/api" });
      throw error;
    });

  async function write(
    caller: Caller,
    request: WriteRequest & { encoding: Encoding },
    { method, location, body, contentType = JSON_TYPE }: Write,
  ): Promise<PreparedMessage> {
    const { accept, object } = codecFor(request.encoding);
    const path = (await pathFor(caller, location)) + writeQuery(request);
    return kubeObject(
      object(await rest.request(caller, { method, path, accept, contentType, body })),
    );
  }

  const restWatchOf = async (caller: Caller, request: WatchRequest): Promise<RestRequest> => ({
    accept: acceptOf(request, "watch"),
    path: (await pathFor(caller, request)) + watchQuery(request),
  });

  const runWatch: RunWatch = async (caller, request, receiver) =>
    rest.pipe(caller, await restWatchOf(caller, request), receiver);
  const streams = new WatchStreams(runWatch, (caller) => rest.identify(caller));

  return service(Objects, {
    async get(request, context) {
      const { accept, object } = codecFor(request.encoding);
      const query = queryOf({ resourceVersion: request.resourceVersion });
      const path = (await pathFor(context, request)) + query;
      return kubeObject(object(await rest.request(context, { path, accept })));
    },

    async list(request, context) {
      const codec = codecFor(request.encoding);
      const accept = acceptOf(request, "list");
      const path = (await pathFor(context, request)) + listQuery(request);
      return listResponse(codec, await rest.list(context, { path, accept }));
    },

    watch: raw((call) => new WatchCall(call, runWatch)),

    watchMany: raw((call) => streams.open(call)),

    async updateWatches(request, context) {
      await streams.update(context, request);
      return {};
    },

    create(request, context) {
      const { body, location } = bodyOf(request);
      const name = request.subresource ? location.name : undefined;
      return write(context, request, {
        method: "POST",
        body,
        location: { ...location, name, isWrite: true },
      });
    },

    update: (request, context) => write(context, request, { method: "PUT", ...bodyOf(request) }),

    patch: (request, context) =>
      write(context, request, {
        method: "PATCH",
        location: request,
        body: request.patch,
        contentType: contentTypeOf(request.type),
      }),

    apply: (request, context) =>
      write(context, request, {
        method: "PATCH",
        contentType: patchContentTypes.apply,
        ...bodyOf(request),
      }),

    async delete(request, context) {
      const { accept, object } = codecFor(request.encoding);
      const response = await rest.request(context, {
        method: "DELETE",
        path: await pathFor(context, request),
        accept,
        contentType: JSON_TYPE,
        body: deleteBody(request),
      });
      return deleteResponse(isPending(response), object(response));
    },

    async deleteCollection(request, context) {
      const { selection } = request;
      if (!selection) throw invalidArgument("the selection is missing");
      const codec = codecFor(selection.encoding);
      const response = await rest.list(context, {
        method: "DELETE",
        path: (await pathFor(context, { ...selection, isWrite: true })) + listQuery(selection),
        accept: codec.accept,
        contentType: JSON_TYPE,
        body: deleteBody(request),
      });
      return listResponse(codec, response);
    },
  });
}
