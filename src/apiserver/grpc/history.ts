// kubun.cluster.v1.ObjectHistory.
import type { Kind } from "../../api/kinds/model/kind.ts";
import { forbidden, isForbidden } from "../../api/status.ts";
import {
  Change_Type,
  type ForgetRequest,
  type ListChangesRequest,
  ObjectHistory,
} from "../../rpc/gen/kubun/cluster/v1/history_pb.ts";
import { type Service, service } from "../../rpc/model/service.ts";
import { Code, type HandlerContext, RpcError } from "../../rpc/model/types.ts";
import { HistoryAccess } from "../history/access.ts";
import {
  type FoundChange,
  findChanges,
  isCoreResource,
  type ObjectName,
  type Page,
  type Query,
} from "../history/query.ts";
import type { HistoryRecorder } from "../history/recorder.ts";
import type { Resources } from "../registry/registry.ts";
import { resourceNamed } from "../registry/resource-names.ts";
import { invalidArgument, Refusal } from "./errors.ts";
import { pathOf } from "./paths.ts";
import { ProxyRefusal, SECRET_HISTORY_PATH } from "./proxy-guard.ts";
import type { RestBridge } from "./rest.ts";

const types = {
  created: Change_Type.CREATED,
  updated: Change_Type.UPDATED,
  deleted: Change_Type.DELETED,
} as const;

const qualified = ({ group, resource }: Pick<ObjectName, "group" | "resource">): string =>
  group ? `${resource}.${group}` : resource;

/**
 * Resolves a request's resource, namespace and name to an object filter. Empty fields match
 * everything.
 */
function targetOf(
  resources: Resources,
  { resource: text, namespace, name }: ListChangesRequest | ForgetRequest,
): ObjectName {
  if (!text && name) throw invalidArgument("a name needs a resource");
  if (!text) return { group: "", resource: "", namespace, name };
  const [resourceName = "", ...rest] = text.toLowerCase().split(".");
  const group = rest.join(".");
  const found = resourceNamed(resources, text)?.storageKind;
  if (!found && group.includes(".")) return { group, resource: resourceName, namespace, name };
  if (!found)
    throw new RpcError(
      Code.NotFound,
      `the server has no resource type "${text}"; if its CRD was deleted, use PLURAL.GROUP`,
    );
  if (
    isCoreResource({ group: found.group, resource: found.plural }, "events") ||
    found.group === "coordination.k8s.io"
  )
    throw invalidArgument(`${found.plural} have no history`);
  if (found.namespaced && name && !namespace)
    throw invalidArgument(`${found.plural} are namespaced, so a name needs a namespace`);
  return {
    group: found.group,
    resource: found.plural,
    namespace: found.namespaced ? namespace : "",
    name,
  };
}

/** Undefined if the resource's CRD was deleted. */
const kindOf = (resources: Resources, { group, resource }: ObjectName): Kind | undefined =>
  [...resources.all()].find(({ info }) => info.group === group && info.plural === resource)
    ?.storageKind;

async function selectorOf(access: HistoryAccess, target: ObjectName): Promise<Query["filter"]> {
  const { resource, namespace, name } = target;
  if (resource && (name || namespace) && !(await access.getGrant(target)))
    throw forbidden(
      target,
      name,
      `its history needs the permission to ${name ? "get it" : "list them"}`,
    );
  return (object, change) => {
    if (resource && (object.resource !== resource || object.group !== target.group)) return false;
    // The scope of a resource whose CRD was deleted is unknown, so the namespace filter must not
    // exclude its cluster-scoped objects.
    if (namespace && object.namespace !== namespace && !(resource && object.namespace === ""))
      return false;
    if (name && object.name !== name) return false;
    return access.isChangeVisible({ ...object, name }, change);
  };
}

/**
 * Upstream's permissions on Secrets give no old values, so these need a permission of their own. Its
 * verb is one that roles for reading everything do not have.
 */
async function authorizeSecretValues(rest: RestBridge, context: HandlerContext): Promise<void> {
  await rest.authorize(context, "POST", SECRET_HISTORY_PATH).catch((error: unknown) => {
    if (!isForbidden(error)) throw error;
    throw new Refusal(
      `the values of Secrets in the history need the verb "post" on the non-resource URL ${SECRET_HISTORY_PATH}, which administrators have`,
    );
  });
}

const messageOf = ({ object, type, time, revision, ...change }: FoundChange) => ({
  ...change,
  type: types[type],
  time: BigInt(time),
  revision: BigInt(revision),
  resource: qualified(object),
  namespace: object.namespace,
  name: object.name,
});

export function historyService(
  rest: RestBridge,
  resources: Resources,
  recorder: HistoryRecorder | undefined,
): Service {
  const requireRecorder = (): HistoryRecorder => {
    if (recorder) return recorder;
    throw new RpcError(
      Code.Unimplemented,
      "this API server keeps no history; 'kubun up' does, unless --history-size is 0",
    );
  };
  const list = async (
    request: ListChangesRequest,
    context: HandlerContext,
    signal: AbortSignal,
  ): Promise<Page> => {
    const source = requireRecorder();
    const { withObjects, showSecrets, limit } = request;
    if (limit < 0) throw invalidArgument("the limit is negative");
    if (!/^\d{0,15}$/.test(request.continue))
      throw invalidArgument("the continue token is not valid");
    if (showSecrets) await authorizeSecretValues(rest, context);
    const access = new HistoryAccess({
      authorize: (read) =>
        rest.authorize(context, "GET", pathOf(read)).catch((error: unknown) => {
          // A list of all resources leaves out those that the caller cannot read.
          const isLeftOut = error instanceof ProxyRefusal && !request.resource;
          throw isLeftOut ? forbidden(read, "", error.message) : error;
        }),
      versionOf: (object) => kindOf(resources, object)?.version ?? "v1",
      createRevision: (path) => source.createRevision(path),
    });
    const target = targetOf(resources, request);
    const filter = await selectorOf(access, target);
    const allowsValues: Query["allowsValues"] = (object, change) =>
      access.areValuesVisible({ ...object, name: target.name }, change);
    // `kubun history` makes such tokens itself, to read the oldest changes first.
    const beforeRevision = Number(request.continue || Number.POSITIVE_INFINITY);
    return findChanges(
      source,
      {
        filter,
        allowsValues,
        since: Number(request.since),
        beforeRevision,
        limit,
        withObjects,
        showSecrets,
      },
      signal,
    );
  };
  const forget = async (request: ForgetRequest, context: HandlerContext): Promise<number> => {
    const { resource, namespace, name } = request;
    // A permission on the object is not enough: a user who may change it must not be able to hide
    // that change.
    const { user } = await rest.authorize(
      context,
      "DELETE",
      `/history?${new URLSearchParams({ resource, namespace, name })}`,
    );
    if (!name) throw invalidArgument("the name is missing");
    const target = targetOf(resources, request);
    // If the CRD was deleted, the resource's scope is unknown, so erase both the namespaced and the
    // cluster-scoped key.
    return requireRecorder().forget(
      kindOf(resources, target) ? [target] : [target, { ...target, namespace: "" }],
      { user },
    );
  };
  return service(ObjectHistory, {
    forget: async (request, context) => ({
      changes: await rest.runWithRequestLimits(context, () => forget(request, context)),
    }),

    async listChanges(request, context) {
      const { changes, gaps, next } = await rest.runWithRequestLimits(context, (signal) =>
        list(request, context, signal),
      );
      return {
        changes: changes.map(messageOf),
        gaps: gaps.map(({ from, to }) => ({ from: BigInt(from), to: BigInt(to) })),
        continue: String(next ?? ""),
      };
    },
  });
}
