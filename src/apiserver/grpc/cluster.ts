// kubun.cluster.v1.Cluster: topology, status, and explanations of scheduling and network policy.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  type Connection,
  POLICIES_IN_ETCD,
  type PodName,
  withoutVerdict,
} from "../../api/rules/connection.ts";
import { isNotFound, StatusError } from "../../api/status.ts";
import { type StoreClient, StoreError } from "../../client/etcd/store-client.ts";
import { type Collection, collection, namespaces, nodes, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import {
  Cluster,
  type ExplainReachabilityRequest,
  type ExplainSchedulingRequest,
} from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { type Service, service } from "../../rpc/model/service.ts";
import { Code, type HandlerContext, RpcError } from "../../rpc/model/types.ts";
import type { Explainers } from "../model/explainers.ts";
import { readLatency, type StatsRecorder } from "../usage/recorder.ts";
import type { Api } from "../verbs/api.ts";
import { parseObject } from "./bodies.ts";
import { cacheReader } from "./cache-reader.ts";
import { invalidArgument, rpcErrorFromStatus } from "./errors.ts";
import type { RestBridge } from "./rest.ts";
import { readStoredNetwork } from "./stored-network.ts";
import { isCalicoHost, type NodeStatus, type Pool, topologyOf } from "./topology.ts";

const calico = <T extends KubeObject>(plural: string, kind: string) =>
  collection<T>("projectcalico.org", "v3", plural, kind, "Cluster");
const nodeStatuses = calico<NodeStatus>("caliconodestatuses", "CalicoNodeStatus");
const pools = calico<Pool>("ippools", "IPPool");

async function listAll<T extends KubeObject>(
  api: ApiTransport,
  of: Collection<T>,
): Promise<readonly T[]> {
  // The result needs no consistent snapshot, so read from the cache.
  return (await api.list<T>(of, { resourceVersion: "0" })).items;
}

/** A missing CRD counts as an empty list. */
const emptyIfNotFound = <T>(listed: Promise<readonly T[]>): Promise<readonly T[]> =>
  listed.catch((error: unknown) => {
    if (isNotFound(error)) return [];
    throw error;
  });

function requirePodName(given: PodName | undefined, which: string): PodName {
  if (!given?.namespace || !given.name)
    throw invalidArgument(
      `the ${given?.namespace ? "name" : "namespace"} of the pod${which} is missing`,
    );
  return { namespace: given.namespace, name: given.name };
}

const protocols: readonly string[] = ["TCP", "UDP", "SCTP"] satisfies Connection["protocol"][];

function connectionOf({ from, to, protocol, port }: ExplainReachabilityRequest): Connection {
  if (to.case === undefined) throw invalidArgument("a destination is required: a pod or an ip");
  if (protocol && !protocols.includes(protocol))
    throw invalidArgument(
      `unknown protocol ${JSON.stringify(protocol)}: must be one of ${protocols.join(", ")}`,
    );
  if (!port) throw invalidArgument("the port is missing");
  return {
    from: requirePodName(from, " at the source"),
    to: to.case === "ip" ? to.value : requirePodName(to.value, " at the destination"),
    protocol: (protocol || "TCP") as Connection["protocol"],
    port,
  };
}

function podToExplain(
  api: ApiTransport,
  { namespace, pod, podJson }: ExplainSchedulingRequest,
): Promise<core.Pod> {
  if (!podJson)
    return api.get<core.Pod>({ ...pods, ...requirePodName({ namespace, name: pod }, "") });
  if (pod) throw invalidArgument("set either pod or pod_json");
  if (!namespace) throw invalidArgument("the namespace of the pod is missing");
  return api.create<core.Pod>({ ...pods, namespace }, parseObject(podJson), {
    dryRun: true,
    fieldValidation: "Strict",
  });
}

export interface ClusterDependencies {
  explainers: Explainers | undefined;
  store: StoreClient;
  recorder: Pick<StatsRecorder, "samples">;
}

export function clusterService(
  rest: RestBridge,
  verbs: Api,
  { explainers, store, recorder }: ClusterDependencies,
): Service {
  /** Server statistics require permission to read /metrics. */
  const checkMetrics = (context: HandlerContext) =>
    rest.request(context, { path: "/metrics", accept: "text/plain" });
  /** Runs with the caller's permissions, and converts API errors to gRPC errors. */
  const asCaller = async <T>(
    context: HandlerContext,
    answer: (api: ApiTransport) => Promise<T>,
  ): Promise<T> => {
    try {
      return await answer(rest.transport(context));
    } catch (error) {
      throw error instanceof StatusError ? rpcErrorFromStatus(error.status) : error;
    }
  };
  const requireExplainers = (): Explainers => {
    if (!explainers)
      throw new RpcError(
        Code.Unimplemented,
        "this API server cannot explain scheduling or network policies",
      );
    return explainers;
  };

  const storedNetwork = async () =>
    explainers?.hasBridgeNetwork ? undefined : await readStoredNetwork(store);
  const hasPoliciesInEtcd = async (api: ApiTransport): Promise<boolean> => {
    const stored = await storedNetwork();
    if (!stored?.pools.length) return false;
    return (await listAll(api, nodes)).some((node) => isCalicoHost(node, stored));
  };

  return service(Cluster, {
    topology: (_, context) =>
      asCaller(context, async (api) => {
        const cached = await cacheReader(rest, verbs, context, nodes);
        const [nodeList, running, statuses, poolList, stored] = await Promise.all([
          listAll(cached, nodes),
          listAll(cached, pods),
          emptyIfNotFound(listAll(api, nodeStatuses)),
          emptyIfNotFound(listAll(api, pools)),
          storedNetwork(),
        ]);
        return topologyOf({
          nodes: nodeList,
          pods: running,
          nodeStatuses: statuses,
          pools: poolList,
          stored,
        });
      }),

    explainScheduling: (request, context) =>
      asCaller(context, async (api) => {
        const { scheduling } = requireExplainers();
        const pod = await podToExplain(api, request);
        const cached = await cacheReader(rest, verbs, context, pods);
        return scheduling(cached, pod);
      }),

    explainReachability: (request, context) =>
      asCaller(context, async (api) => {
        const connection = connectionOf(request);
        const cached = await cacheReader(rest, verbs, context, namespaces);
        const result = await requireExplainers().reachability(cached, connection);
        return withoutVerdict(
          result,
          (await hasPoliciesInEtcd(api)) ? POLICIES_IN_ETCD : undefined,
        );
      }),

    listBlockedPorts: ({ namespace }, context) =>
      asCaller(context, async () => {
        const cached = await cacheReader(rest, verbs, context, pods);
        return { ports: await requireExplainers().blockedPorts(cached, namespace) };
      }),

    async health(_, context) {
      await checkMetrics(context);
      const health = await explainers?.health?.();
      return { ...health, components: health?.components && { items: health.components } };
    },

    async store(_, context) {
      await checkMetrics(context);
      try {
        const [members = [], latency, { dbSize, version, errors }] = await Promise.all([
          store.members?.(),
          readLatency(store),
          store.status(),
        ]);
        const allErrors =
          latency === undefined ? [...errors, "no quorum confirmed a read"] : errors;
        return {
          members: members.map(({ urls, error: _, ...member }) => ({ ...member, urls: [...urls] })),
          readLatency: latency ?? 0,
          size: BigInt(dbSize),
          version,
          errors: allErrors,
        };
      } catch (error) {
        throw error instanceof StoreError
          ? new RpcError(Code.Unavailable, error.message, { cause: error })
          : error;
      }
    },

    async history(_, context) {
      await checkMetrics(context);
      return {
        samples: recorder.samples.map(({ time, pods: running, ...sample }) => ({
          ...sample,
          time: BigInt(time),
          pods: BigInt(running),
        })),
      };
    },
  });
}
