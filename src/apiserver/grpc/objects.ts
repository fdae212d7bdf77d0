// kubun.cluster.v1.Objects: get, list, watch, apply and delete for objects of any kind.

import { parseJson } from "../../api/codec/exact.ts";
import { builtinSchema, decodeMessage } from "../../api/codec/protobuf-decode.ts";
import type { KubeObject } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import {
  type ApplyRequest,
  type KubeObject as GivenObject,
  Objects,
  DeleteRequest_Propagation as Propagation,
} from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { type Service, service } from "../../rpc/model/service.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import { codecFor, type KindName } from "./codecs.ts";
import { invalidArgument } from "./errors.ts";
import { escapePathSegment, type ObjectLocation, type RestPathResolver } from "./paths.ts";
import type { RestBridge } from "./rest.ts";

/** Builds a query string from the parameters that are set. */
function queryOf(parameters: Readonly<Record<string, string | boolean | bigint>>): string {
  const set = Object.entries(parameters).filter(([, value]) => value);
  return set.length > 0
    ? `?${new URLSearchParams(set.map(([name, value]) => [name, String(value)]))}`
    : "";
}

/** The body for a server-side apply. */
function manifestOf(given: GivenObject): { text: string; object: KubeObject } {
  const { apiVersion, kind, content } = given;
  if (content.case === undefined) throw invalidArgument("the object has neither json nor protobuf");
  if (content.case === "json") return withTypeMeta(given, content.value);
  const schema = builtinSchema({ apiVersion, kind });
  if (!schema) throw invalidArgument(`${apiVersion} ${kind} has no protobuf message: send JSON`);
  const object = {
    apiVersion,
    kind,
    ...decodeMessage(schema, content.value),
  } as unknown as KubeObject;
  return { text: stringifyJson(object), object };
}

/** Adds a missing apiVersion and kind without re-encoding, which would round large integers. */
function withTypeMeta(given: KindName, text: string): { text: string; object: KubeObject } {
  const object = parseObject(text);
  const missing: Partial<KindName> = {};
  for (const name of ["apiVersion", "kind"] as const) {
    if (object[name] === undefined) missing[name] = given[name];
    else if (given[name] && given[name] !== object[name])
      throw invalidArgument(
        `the object's ${name} is ${JSON.stringify(given[name])}, and ${JSON.stringify(object[name])} in its JSON`,
      );
  }
  const head = JSON.stringify(missing).slice(1, -1);
  const rest = text.trimStart().slice(1);
  const comma = head && !rest.trimStart().startsWith("}") ? "," : "";
  return { text: `{${head}${comma}${rest}`, object: { ...object, ...missing } };
}

function parseObject(text: string): KubeObject {
  let value: unknown;
  try {
    value = parseJson(text);
  } catch (error) {
    throw invalidArgument(`failed to parse the object's JSON: ${(error as Error).message}`);
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw invalidArgument("the object's JSON is not an object");
  return value as KubeObject;
}

const propagations: Readonly<Record<Propagation, string | undefined>> = {
  [Propagation.UNSPECIFIED]: undefined,
  [Propagation.BACKGROUND]: "Background",
  [Propagation.FOREGROUND]: "Foreground",
  [Propagation.ORPHAN]: "Orphan",
};

/** Whether a deleted object still exists, waiting for its grace period or finalizers. */
function isPending(object: KubeObject & { spec?: { finalizers?: string[] } }): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds, finalizers } = object.metadata ?? {};
  return (
    deletionTimestamp !== undefined &&
    Boolean(deletionGracePeriodSeconds || finalizers?.length || object.spec?.finalizers?.length)
  );
}

export function objectsService(rest: RestBridge, paths: RestPathResolver): Service {
  const pathFor = (context: HandlerContext, location: ObjectLocation): Promise<string> =>
    paths.resolve(location).catch(async (error: unknown) => {
      // The error reveals which kinds are served, so first check that the caller may read
      // discovery.
      await rest.request(context, { path: "/api" });
      throw error;
    });

  return service(Objects, {
    async get(request, context) {
      const codec = codecFor(request.encoding);
      return codec.object(
        typeMetaOf(request),
        await rest.request(context, {
          path: await pathFor(context, request),
          accept: codec.accept,
        }),
      );
    },

    async list(request, context) {
      const {
        apiVersion,
        kind,
        namespace,
        limit,
        continue: continueToken,
        labelSelector,
        fieldSelector,
      } = request;
      const codec = codecFor(request.encoding);
      const query = queryOf({ limit, continue: continueToken, labelSelector, fieldSelector });
      const path = (await pathFor(context, { apiVersion, kind, namespace })) + query;
      return codec.list(
        typeMetaOf(request),
        await rest.request(context, { path, accept: codec.accept }),
      );
    },

    async *watch(request, context) {
      const { apiVersion, kind, namespace, resourceVersion, labelSelector, fieldSelector } =
        request;
      const codec = codecFor(request.encoding);
      const query = queryOf({
        watch: true,
        allowWatchBookmarks: true,
        resourceVersion,
        labelSelector,
        fieldSelector,
      });
      const path = (await pathFor(context, { apiVersion, kind, namespace })) + query;
      yield* codec.events(
        typeMetaOf(request),
        rest.stream(context, { path, accept: codec.accept }),
      );
    },

    async apply(request: ApplyRequest, context) {
      const { object: given, fieldManager, force, dryRun, subresource } = request;
      if (!given) throw invalidArgument("the object is missing");
      const { text, object } = manifestOf(given);
      const { apiVersion = "", kind = "", metadata } = object;
      const codec = codecFor(request.encoding);
      const query = queryOf({ fieldManager, force, dryRun: dryRun && "All" });
      const path = await pathFor(context, {
        apiVersion,
        kind,
        namespace: metadata?.namespace ?? "",
        name: metadata?.name ?? "",
      });
      const answer = await rest.request(context, {
        method: "PATCH",
        path: `${path}${subresource ? `/${escapePathSegment(subresource)}` : ""}${query}`,
        accept: codec.accept,
        contentType: "application/apply-patch+yaml",
        body: text,
      });
      return codec.object({ apiVersion, kind }, answer);
    },

    async delete(request, context) {
      const { gracePeriodSeconds, propagation, uid } = request;
      const options = {
        apiVersion: "v1",
        kind: "DeleteOptions",
        ...(gracePeriodSeconds === undefined
          ? {}
          : { gracePeriodSeconds: Number(gracePeriodSeconds) }),
        ...(propagations[propagation] ? { propagationPolicy: propagations[propagation] } : {}),
        ...(uid ? { preconditions: { uid } } : {}),
      };
      const body = JSON.stringify(options);
      const answer = await rest.request(context, {
        method: "DELETE",
        path: await pathFor(context, request),
        contentType: "application/json",
        body,
      });
      return { pending: isPending(JSON.parse(Buffer.from(answer).toString()) as KubeObject) };
    },
  });
}

const typeMetaOf = ({ apiVersion, kind }: KindName): KindName => ({ apiVersion, kind });
