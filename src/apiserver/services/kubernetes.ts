import { deepEqual } from "../../api/equal.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { formatAddress, formatNetwork, type Network, nthAddress } from "../../api/rules/ip.ts";
import { isAlreadyExists, isConflict, isNotFound, isReason } from "../../api/status.ts";
import { retry } from "../../platform/time/wait.ts";
import type { MutableObject } from "../model/object.ts";
import { loopbackUser } from "../model/request.ts";
import { get } from "../registry/read.ts";
import type { Registry } from "../registry/registry.ts";
import { create, update } from "../registry/write.ts";

export const kubernetesService = { name: "kubernetes", namespace: "default" };
const context = { user: loopbackUser, fieldManager: "kube-apiserver" };
const { name, namespace } = kubernetesService;
/** Milliseconds for which conflicts with other API servers are retried. */
const RETRY_TIMEOUT = 10_000;

type DesiredObject = KubeObject & Record<string, unknown>;

/**
 * Creates an object, or updates the given fields of the existing one.
 * @param wanted the object, or a function that derives it from the stored one
 */
export async function ensureObject(
  registry: Registry,
  group: string,
  plural: string,
  wanted: DesiredObject | ((stored?: DesiredObject) => DesiredObject),
  fields: string[],
): Promise<void> {
  const resource = registry.resources.mustFind(group, "v1", plural);
  const desiredFrom = (stored?: KubeObject) =>
    typeof wanted === "function" ? wanted(stored as DesiredObject) : structuredClone(wanted);
  const { namespace, name } = desiredFrom().metadata;
  const attempt = async () => {
    try {
      const found = (await get(resource, namespace, name!)).object as DesiredObject;
      const next = desiredFrom(found);
      if (fields.every((f) => deepEqual(found[f], next[f]))) return;
      await update(registry, resource, context, namespace, name!, (current) => {
        const next = desiredFrom(current);
        return {
          ...(structuredClone(current) as MutableObject),
          ...Object.fromEntries(fields.map((f) => [f, next[f]])),
        };
      });
    } catch (error) {
      if (!isNotFound(error)) throw error;
      await create(registry, resource, context, namespace, desiredFrom() as MutableObject);
    }
  };
  await retry(attempt, {
    interval: () => 20 + Math.random() * 80,
    timeout: RETRY_TIMEOUT,
    // Another API server that is starting writes the same objects.
    isRetriable: (error) =>
      isAlreadyExists(error) ||
      isConflict(error) ||
      (isReason(error, "Invalid") && /already allocated/.test(String(error))),
  });
}

/** The only change that a ServiceCIDR allows is a second IP family. */
function defaultCidrs(configured: string[], existing?: KubeObject): string[] {
  const stored = (existing as networking.ServiceCIDR | undefined)?.spec?.cidrs;
  return !stored || deepEqual(stored, configured.slice(0, 1)) ? configured : stored;
}

/** Ensures that the default ServiceCIDR and the Service "kubernetes" exist. */
export async function ensureKubernetesService(
  registry: Registry,
  networks: readonly Network[],
  port: number,
  nodePort = 0,
): Promise<void> {
  const [first] = networks;
  const serviceIp = formatAddress(nthAddress(first!, 1));
  await ensureObject(
    registry,
    "networking.k8s.io",
    "servicecidrs",
    (stored) => ({
      kind: "ServiceCIDR",
      apiVersion: "networking.k8s.io/v1",
      metadata: { name },
      spec: { cidrs: defaultCidrs(networks.map(formatNetwork), stored) },
    }),
    ["spec"],
  );
  await ensureObject(
    registry,
    "",
    "services",
    {
      kind: "Service",
      apiVersion: "v1",
      metadata: { name, namespace, labels: { component: "apiserver", provider: "kubernetes" } },
      spec: {
        type: nodePort ? "NodePort" : "ClusterIP",
        clusterIP: serviceIp,
        clusterIPs: [serviceIp],
        sessionAffinity: "None",
        ipFamilies: [first!.family],
        ipFamilyPolicy: "SingleStack",
        internalTrafficPolicy: "Cluster",
        ports: [
          {
            name: "https",
            protocol: "TCP",
            port: 443,
            targetPort: port,
            ...(nodePort && { nodePort }),
          },
        ],
      },
    },
    [],
  );
}
