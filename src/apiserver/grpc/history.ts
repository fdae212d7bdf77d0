// kubun.cluster.v1.ObjectHistory: who may see which changes.
import type { Kind } from "../../api/kinds/model/kind.ts";
import { forbidden, isForbidden, isNotFound, StatusError } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Change_Type, type ListChangesRequest, ObjectHistory } from "../../rpc/gen/kubun/cluster/v1/history_pb.ts";
import { type Service, service } from "../../rpc/model/service.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { type FoundChange, findChanges, type HistorySource, isCore, type ObjectName, type Page, type Query } from "../history/query.ts";
import type { Resources } from "../registry/registry.ts";
import { invalid, refusal } from "./refusal.ts";
import type { Rest } from "./rest.ts";

const types = { created: Change_Type.CREATED, updated: Change_Type.UPDATED, deleted: Change_Type.DELETED } as const;

const qualified = ({ group, resource }: Pick<ObjectName, "group" | "resource">): string => (group ? `${resource}.${group}` : resource);

/** What the request selects. Empty fields match everything. */
function targetOf(resources: Resources, { resource: text, namespace, name }: ListChangesRequest): ObjectName {
  if (!text && name) throw invalid("a name needs a resource");
  if (!text) return { group: "", resource: "", namespace, name };
  const [word = "", ...rest] = text.toLowerCase().split(".");
  const group = rest.join(".");
  const isMeant = (kind: Kind): boolean =>
    [kind.plural, kind.singular, kind.kind.toLowerCase(), ...kind.shortNames].includes(word) &&
    ["", kind.group, `${kind.version}.${kind.group}`].includes(group);
  const found = [...resources.all()].find(({ info }) => isMeant(info))?.stored;
  if (!found && group.includes(".")) return { group, resource: word, namespace, name };
  if (!found) throw new RpcError(Code.NotFound, `the server has no resource type "${text}"; if its CRD was deleted, use PLURAL.GROUP`);
  if (isCore({ group: found.group, resource: found.plural }, "events") || found.group === "coordination.k8s.io")
    throw invalid(`${found.plural} have no history`);
  if (found.namespaced && name && !namespace) throw invalid(`${found.plural} are namespaced, so a name needs a namespace`);
  return { group: found.group, resource: found.plural, namespace: found.namespaced ? namespace : "", name };
}

/**
 * Whether the caller may get an object or, without a name, list them. It makes that request, once for each target,
 * so that constrained impersonation and the audit log treat it as any other read.
 */
function permissionsOf(api: ApiTransport, resources: Resources): (target: ObjectName) => Promise<boolean> {
  const answers = new Map<string, Promise<boolean>>();
  const read = async ({ group, resource, namespace, name }: ObjectName): Promise<boolean> => {
    const served = [...resources.all()].map(({ info }) => info).filter((info) => info.group === group && info.plural === resource);
    // The storage version needs no conversion webhook. A resource that is gone is authorized before it is not found.
    const { version = "v1" } = served.find((info) => info.version === info.storageVersion) ?? served[0] ?? {};
    const target = { group, version, resource, namespace: namespace || undefined };
    try {
      await (name ? api.get({ ...target, name }) : api.list(target, { limit: 1 }));
    } catch (error) {
      if (isForbidden(error)) return false;
      if (!isNotFound(error)) throw error;
    }
    return true;
  };
  return (target) => {
    const key = `${qualified(target)}/${target.namespace}/${target.name}`;
    if (!answers.has(key)) answers.set(key, read(target));
    return answers.get(key)!;
  };
}

async function selectorOf(isAllowed: (target: ObjectName) => Promise<boolean>, target: ObjectName): Promise<Query["selects"]> {
  const { resource, namespace, name } = target;
  if (resource && (name || namespace) && !(await isAllowed(target)))
    throw forbidden(target, name, `its history needs the permission to ${name ? "get it" : "list them"}`);
  return (object) => {
    if (resource && (object.resource !== resource || object.group !== target.group)) return false;
    // Without its CRD, a resource is not known to be cluster-scoped.
    if (namespace && object.namespace !== namespace && !(resource && object.namespace === "")) return false;
    if (name && object.name !== name) return false;
    return isAllowed({ ...object, name });
  };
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

export function history(rest: Rest, resources: Resources, source: HistorySource | undefined): Service {
  const list = async (api: ApiTransport, request: ListChangesRequest): Promise<Page> => {
    // Authenticates the caller before anything is looked up.
    await api.raw("/api");
    if (!source) throw new RpcError(Code.Unimplemented, "this API server keeps no history; 'kubun up' does, unless --history-size is 0");
    const { withObjects, showSecrets, limit } = request;
    if (limit < 0) throw invalid("the limit is negative");
    if (!/^\d{0,15}$/.test(request.continue)) throw invalid("the continue token is not valid");
    const selects = await selectorOf(permissionsOf(api, resources), targetOf(resources, request));
    const below = Number(request.continue || Number.POSITIVE_INFINITY);
    return findChanges(source, { selects, since: Number(request.since), below, limit, withObjects, showSecrets });
  };
  return service(ObjectHistory, {
    async listChanges(request, context) {
      const { changes, gaps, next } = await list(rest.transport(context), request).catch((error: unknown) => {
        throw error instanceof StatusError ? refusal(error.status) : error;
      });
      return {
        changes: changes.map(messageOf),
        gaps: gaps.map(({ from, to }) => ({ from: BigInt(from), to: BigInt(to) })),
        continue: String(next ?? ""),
      };
    },
  });
}
