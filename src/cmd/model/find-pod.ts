// Finds the pod that a command's argument names.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { fieldAt, type KubeObject } from "../../api/object.ts";
import { isActive } from "../../api/rules/pods.ts";
import { podTemplateOf } from "../../api/rules/references/objects.ts";
import { labelSelectorAsSelector } from "../../api/rules/selectors.ts";
import { isNotFound, StatusError } from "../../api/status.ts";
import { builtin, type Collection, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { UsageError } from "./flags.ts";

const kindsByShortName: Readonly<Record<string, Collection>> = {
  po: pods,
  rc: builtin("v1/ReplicationController"),
  deploy: builtin("apps/v1/Deployment"),
  sts: builtin("apps/v1/StatefulSet"),
  ds: builtin("apps/v1/DaemonSet"),
  rs: builtin("apps/v1/ReplicaSet"),
  job: builtin("batch/v1/Job"),
  cj: builtin("batch/v1/CronJob"),
};

/** Accepts kubectl's spellings, such as "deploy", "Deployment" and "deployments.apps". */
function kindNamed(word: string): Collection | undefined {
  const [name = "", group] = word.toLowerCase().split(".");
  return Object.entries(kindsByShortName).find(
    ([short, each]) =>
      [short, each.kind.toLowerCase(), each.resource].includes(name) &&
      (group ?? each.group) === each.group,
  )?.[1];
}

async function get<T>(
  api: ApiTransport,
  of: Collection,
  namespace: string,
  name: string,
): Promise<T> {
  try {
    return await api.get<T>({ ...of, namespace, name });
  } catch (error) {
    if (!isNotFound(error)) throw error;
    throw new UsageError(`${of.kind.toLowerCase()} ${name} not found in namespace ${namespace}`);
  }
}

async function activePodsOf(api: ApiTransport, workload: KubeObject): Promise<coreV1.Pod[]> {
  const given = fieldAt(workload, "spec.selector");
  if (!given) return [];
  const selector = workload.kind === "ReplicationController" ? { matchLabels: given } : given;
  const labelSelector = labelSelectorAsSelector(selector as metaV1.LabelSelector).toString();
  const { items } = await api.list<coreV1.Pod>(
    { ...pods, namespace: workload.metadata.namespace },
    { labelSelector },
  );
  return items.filter(isActive);
}

export interface FoundPods {
  /** The pod, or the active pods of the workload. */
  readonly pods: readonly coreV1.Pod[];
  readonly template?: coreV1.Pod | undefined;
}

/**
 * @param word "POD", "NAMESPACE/POD" or "KIND/NAME". The second takes precedence over the third.
 * @throws {UsageError} if there is no such object
 */
export async function findPods(
  api: ApiTransport,
  word: string,
  namespace: string,
): Promise<FoundPods> {
  const [, prefix, name = word] = /^([^/]+)\/([^/]+)$/.exec(word) ?? [];
  const kind = kindNamed(prefix ?? "");
  try {
    return { pods: [await get<coreV1.Pod>(api, pods, prefix ?? namespace, name)] };
  } catch (error) {
    if (!kind || !(error instanceof UsageError || error instanceof StatusError)) throw error;
  }
  const object = await get<KubeObject>(api, kind, namespace, name);
  if (kind === pods) return { pods: [object as coreV1.Pod] };
  return { pods: await activePodsOf(api, object), template: podTemplateOf(object) };
}
