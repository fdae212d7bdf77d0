// Checks that running components can do their job. Nothing here writes to etcd.
import { Resolver } from "node:dns/promises";
import type * as authorization from "../../api/gen/authorization/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { contains, nthAddressInCidr, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import { isNotFound } from "../../api/status.ts";
import { builtin, services } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import type { ComponentStatus } from "../../platform/component.ts";
import { retry, waitAtMost } from "../../platform/time/wait.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DNS_SERVICE_NAME } from "../model/dns-slice.ts";
import { type Problem, problem } from "../model/problems.ts";
import { remedy, startRemedy } from "../model/remedy.ts";
import { componentProblem } from "./report.ts";
import { disabledControllerProblems } from "./settings.ts";

/** Milliseconds. */
export const PROBE_TIMEOUT = 2000;
const QUERY_TIMEOUT = 400;

const NAMESPACE = "kube-system";

/** Read from the watch cache, so that `status` still works while etcd is down. */
export const fromCache = { resourceVersion: "0" };

export const find = <T>(
  api: ApiTransport,
  target: Target & { name: string },
  options?: typeof fromCache,
): Promise<T | undefined> =>
  api.get<T>(target, options).catch((error: unknown) => {
    if (!isNotFound(error)) throw error;
    return undefined;
  });

/** Whether the component has rows, and runs well in all of them. */
export function isServing(components: readonly ComponentStatus[], name: string): boolean {
  const rows = components.filter((row) => row.name === name);
  return rows.length > 0 && rows.every(({ healthy, absence }) => healthy && absence !== "removed");
}

/** Each query has a socket of its own, so that it can reach another endpoint. */
function query(server: string, name: string): Promise<unknown> {
  const resolver = new Resolver({ timeout: QUERY_TIMEOUT, tries: 1 });
  resolver.setServers([server]);
  return server.includes(":") ? resolver.resolve6(name) : resolver.resolve4(name);
}

/** Whether a policy may keep the node, unlike the pods, from reaching the DNS pods. */
async function mayBeFiltered(api: ApiTransport, { network }: ClusterFile): Promise<boolean> {
  if (network?.name === "calico" || network?.name === "none") return true;
  const policies = { ...builtin("networking.k8s.io/v1/NetworkPolicy"), namespace: NAMESPACE };
  return (await api.list(policies, fromCache)).items.length > 0;
}

/** An address outside the Service CIDR, such as a node-local cache's, may answer only to pods. */
export function isClusterIp({ serviceCidr }: ClusterFile, ip: string): boolean {
  const address = parseAddress(ip);
  return address !== undefined && contains(parseNetwork(serviceCidr), address);
}

export async function serviceAt(
  api: ApiTransport,
  addresses: readonly string[],
): Promise<core.Service | undefined> {
  const { items } = await api.list<core.Service>(services, fromCache);
  return items.find(({ spec }) => spec.clusterIPs?.some((ip) => addresses.includes(ip)));
}

export const testedName = (clusterDomain: string): string =>
  `kubernetes.default.svc.${clusterDomain}`;

/**
 * Queries the DNS addresses that pods get, from this process. That is cheap enough for `up` to
 * wait on. `status` repeats it from each node's pod network, whose answer then counts.
 */
export async function dnsProblems(
  api: ApiTransport,
  cluster: ClusterFile,
  components: readonly ComponentStatus[],
  recreate = `run ${remedy("down")} and ${startRemedy()}, which creates it again`,
): Promise<Problem[]> {
  if (!isServing(components, DNS_SERVICE_NAME) || !isServing(components, "kube-proxy")) return [];
  const name = testedName(cluster.clusterDomain);
  async function check({ node, clusterDns = [] }: ComponentStatus): Promise<Problem[]> {
    try {
      const queryAll = (): Promise<unknown> => Promise.any(clusterDns.map((ip) => query(ip, name)));
      await retry(queryAll, { interval: 20, timeout: PROBE_TIMEOUT });
      return [];
    } catch (error) {
      const { code } = (error as AggregateError).errors[0] as NodeJS.ErrnoException;
      const isUsual = clusterDns.includes(nthAddressInCidr(cluster.serviceCidr, 10));
      if (!(await serviceAt(api, clusterDns)))
        return isUsual
          ? [{ ...problem("DnsFailing", name, "its Service does not exist"), remedy: recreate }]
          : [
              componentProblem({
                name: "kubelet",
                node,
                healthy: false,
                message: `no Service has the IP of its clusterDNS, ${clusterDns}`,
                cause: "AwaitsInstallation",
              }),
            ];
      // A server of the user's may admit only pods.
      if (!isUsual || (code === "ETIMEOUT" && (await mayBeFiltered(api, cluster)))) return [];
      return [problem("DnsFailing", name, `the query to ${clusterDns} failed with ${code}`)];
    }
  }
  const kubelets = components.filter(
    ({ clusterDns }) => clusterDns?.length && clusterDns.every((ip) => isClusterIp(cluster, ip)),
  );
  const byAddresses = new Map(kubelets.map((row) => [String(row.clusterDns), row]));
  return (await Promise.all(byAddresses.values().map(check))).flat();
}

interface NeededWrite extends authorization.ResourceAttributes {
  /** The controller's ServiceAccount. The scheduler has none. */
  account?: string;
}

/** What is created between a Deployment and an answer of its Service. */
const neededWrites: readonly NeededWrite[] = [
  { account: "deployment-controller", group: "apps", resource: "replicasets" },
  { account: "replicaset-controller", resource: "pods" },
  { resource: "pods", subresource: "binding" },
  { account: "endpointslice-controller", group: "discovery.k8s.io", resource: "endpointslices" },
];

/** Open watches outlast their permissions, so a component learns of the loss only when it writes. */
export async function permissionProblems(
  api: ApiTransport,
  { usesServiceAccounts }: { usesServiceAccounts: boolean },
): Promise<Problem[]> {
  async function check({ account, ...what }: NeededWrite): Promise<Problem[]> {
    const component = account ? "kube-controller-manager" : "kube-scheduler";
    const isAccount = account && usesServiceAccounts;
    const user = isAccount
      ? `system:serviceaccount:${NAMESPACE}:${account}`
      : `system:${component}`;
    const groups = isAccount
      ? ["system:serviceaccounts", `system:serviceaccounts:${NAMESPACE}`]
      : [];
    const review = api.create<authorization.SubjectAccessReview>(
      builtin("authorization.k8s.io/v1/SubjectAccessReview"),
      {
        apiVersion: "authorization.k8s.io/v1",
        kind: "SubjectAccessReview",
        spec: {
          user,
          groups: [...groups, "system:authenticated"],
          resourceAttributes: { ...what, verb: "create" },
        },
      },
    );
    // A webhook can refuse the review itself, which says nothing about the component.
    const answer = await waitAtMost(review, PROBE_TIMEOUT).catch(() => undefined);
    if (!answer || answer.status?.allowed) return [];
    const resource = [what.resource, what.subresource].filter(Boolean).join("/");
    return [
      problem("ComponentUnhealthy", component, `${user} is not authorized to create ${resource}`),
    ];
  }
  return (await Promise.all(neededWrites.map(check))).flat();
}

export interface Observed {
  nodes: readonly core.Node[];
  pods: readonly core.Pod[];
  /** What this machine's processes report. */
  components: ComponentStatus[];
}

export async function examineComponents(
  api: ApiTransport,
  cluster: ClusterFile,
  { components }: Observed,
): Promise<{ components: ComponentStatus[]; problems: Problem[] }> {
  const problems = await Promise.all([
    disabledControllerProblems(cluster.controllerManagerArgs),
    permissionProblems(api, { usesServiceAccounts: false }),
    dnsProblems(api, cluster, components),
  ]);
  return { components, problems: problems.flat() };
}

declare module "../model/distribution.ts" {
  interface Distribution {
    /** Compares what the processes report with the cluster's objects, for `status`. */
    readonly examineComponents: typeof examineComponents;
  }
}
