// Small objects for the tests of explanations. Times are seconds, and the snapshots' is 1000.
import type { KubeObject } from "../../../object.ts";
import { isReady } from "../../conditions.ts";
import { groupKindOf } from "../../references/objects.ts";
import { ENDPOINT_SLICE, Observations, type Snapshot } from "../observations.ts";

export const at = (seconds: number): string => new Date(seconds * 1000).toISOString();

export const object = (
  apiVersion: string,
  kind: string,
  name: string,
  fields: object,
  metadata = {},
): KubeObject => ({
  apiVersion,
  kind,
  metadata: {
    name,
    namespace: "shop",
    uid: `${kind} ${name}`,
    creationTimestamp: at(0),
    ...metadata,
  },
  ...fields,
});

export const ownedBy = (apiVersion: string, kind: string, name: string): object => ({
  ownerReferences: [{ apiVersion, kind, name, uid: `${kind} ${name}`, controller: true }],
});

export const podSpec = (container = {}, more = {}): object => ({
  nodeName: "n",
  containers: [{ name: "c", ...container }],
  ...more,
});

/** @param conditions by type, each with its status and the time of its last transition */
export const podStatus = (
  container: object,
  conditions: Record<string, [string, number]> = {},
): object => ({
  phase: "Running",
  podIP: "10.0.0.1",
  conditions: Object.entries(conditions).map(([type, [status, seconds]]) => ({
    type,
    status,
    lastTransitionTime: at(seconds),
  })),
  containerStatuses: [{ name: "c", restartCount: 0, ...container }],
});

export const runningSince = (seconds: number): object => ({
  state: { running: { startedAt: at(seconds) } },
});

export const ready = podStatus({ ...runningSince(1), ready: true }, { Ready: ["True", 1] });

/** A Deployment, its ReplicaSet, a Service and the pods. */
export function app(name: string, spec = podSpec(), status = ready, replicas = 1): KubeObject[] {
  const labels = { app: name, "pod-template-hash": "1" };
  const availableReplicas = isReady({ status }) ? replicas : 0;
  const ofSet = { labels, ...ownedBy("apps/v1", "ReplicaSet", `${name}-1`) };
  return [
    object("apps/v1", "Deployment", name, {
      spec: { replicas, template: { metadata: { labels }, spec } },
      status: { availableReplicas },
    }),
    object(
      "apps/v1",
      "ReplicaSet",
      `${name}-1`,
      {},
      {
        annotations: { "deployment.kubernetes.io/revision": "2" },
        ...ownedBy("apps/v1", "Deployment", name),
      },
    ),
    object("v1", "Service", name, {
      spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 80 }] },
    }),
    ...Array.from({ length: replicas }, (_, i) =>
      object("v1", "Pod", `${name}-${i}`, { spec, status }, ofSet),
    ),
  ];
}

/** @param of such as "Pod a-0", or "Pod a-0/c" for a container */
export function event(of: string, reason: string, message: string, seconds = 990): KubeObject {
  const [uid = "", container] = of.split("/");
  const [kind, name] = uid.split(" ");
  const fieldPath = container && `spec.containers{${container}}`;
  return object("v1", "Event", `${reason} ${seconds}`, {
    type: /^(BackendReachable|Resolved|External|WaitFor)/.test(reason) ? "Normal" : "Warning",
    involvedObject: { uid, kind, name, namespace: "shop", fieldPath },
    reason,
    message,
    lastTimestamp: at(seconds),
  });
}

/** @param forbidden a kind that could not be listed */
export function observe(
  all: KubeObject[],
  more: Partial<Snapshot> = {},
  forbidden = "",
): Observations {
  const empty = ["/Secret", "/Pod", "/Service", ENDPOINT_SLICE].map((kind) => [kind, []] as const);
  const objects = new Map<string, readonly KubeObject[]>([
    ...empty,
    ...Map.groupBy(all, groupKindOf),
  ]);
  objects.delete(forbidden);
  return new Observations({ namespace: "shop", objects, now: 1_000_000, ...more });
}
