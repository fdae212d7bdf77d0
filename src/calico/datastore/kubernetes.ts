// Calico's Kubernetes datastore: CRDs, and three kinds that are views of Kubernetes' own objects.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { fieldEquals } from "../../api/rules/selectors.ts";
import { alreadyExists, badRequest, isNotFound, notFound } from "../../api/status.ts";
import { namespaces, nodes, pods, resource, serviceAccounts } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { podAddresses } from "../felix/convert/kubernetes.ts";
import { fromKubernetesNode, withFieldAnnotations } from "../kubernetes/nodes.ts";
import { namespaceProfile, podEndpoint, serviceAccountProfile } from "../kubernetes/workloads.ts";
import { datastoreTransport } from "../model/datastore-transport.ts";
import { hostVethName } from "../model/veth-name.ts";
import { calicoNodes, defaultAllowProfile } from "../resources/workloads.ts";
import type { CrdWrites } from "./client/crd-writes.ts";
import type { CalicoDatastore } from "./model/datastore.ts";
import { listOf, routedTransport, type Verbs } from "./model/requests.ts";
import type { CompileSchema } from "./model/validation.ts";

const readOnly = (list: (target: Target) => Promise<KubeObject[]>): Verbs => ({
  list: async (target) => listOf(await list(target)),
  async get(target) {
    const found = (await list(target)).find(({ metadata }) => metadata.name === target.name);
    if (!found) throw notFound(target, target.name);
    return found;
  },
});

function nodeView(api: ApiTransport, loadCompiler: () => Promise<CompileSchema>): Verbs {
  const client = resource(api, nodes);
  return {
    get: async ({ name }) => fromKubernetesNode(await client.get(name)),
    list: async (_, options) => listOf((await client.list(options)).items.map(fromKubernetesNode)),
    async create(target, { metadata: { name = "" } }) {
      await client.get(name).catch((error: unknown) => {
        throw isNotFound(error)
          ? badRequest(
              `node ${name} not found: on the kubernetes datastore, its kubelet creates it`,
            )
          : error;
      });
      throw alreadyExists(target, name);
    },
    async update({ name }, given, options) {
      const { datastoreKinds } = await import("./model/kinds.ts");
      const { Validator } = await import("./model/validation.ts");
      const node = new Validator(await loadCompiler()).forWrite(
        datastoreKinds.get("nodes")!,
        given,
        undefined,
        options,
      );
      const current = await client.get(name);
      const { labels, resourceVersion } = node.metadata;
      const annotations = withFieldAnnotations(
        { ...current.metadata.annotations, ...node.metadata.annotations },
        node,
      );
      // A file that lists only Calico's labels must not remove those of the kubelet.
      const reserved = Object.entries(current.metadata.labels ?? {}).filter(([key]) =>
        /(^|\.)(kubernetes|k8s)\.io\//.test(key),
      );
      const metadata = {
        ...current.metadata,
        labels: { ...Object.fromEntries(reserved), ...labels },
        annotations,
        resourceVersion,
      };
      return fromKubernetesNode(await client.update({ ...current, metadata }));
    },
  };
}

function endpointsOf(pod: coreV1.Pod): KubeObject[] {
  const addresses = podAddresses(pod);
  if (addresses.length === 0) return [];
  const { namespace = "", name = "" } = pod.metadata;
  const ipNetworks = addresses.map((ip) => `${ip}/${ip.includes(":") ? 128 : 32}`);
  return [
    podEndpoint(pod, {
      node: pod.spec.nodeName ?? "",
      endpoint: "eth0",
      interfaceName: hostVethName("cali", namespace, name),
      ipNetworks,
    }),
  ];
}

/** The components write these all the time, and their CRDs check everything. */
const uncheckedResources = [
  "ipamblocks",
  "ipamhandles",
  "blockaffinities",
  "caliconodestatuses",
  "hostendpoints",
];

function checkedCrds(api: ApiTransport): Verbs {
  // This loads all of Calico's schemas, which the CNI plugin does not need.
  const writes = async (): Promise<CrdWrites> =>
    (await import("./client/crd-writes.ts")).crdWrites(api);
  return {
    get: (...args) => api.get(...args),
    list: (...args) => api.list(...args),
    watch: (...args) => api.watch(...args),
    create: async (...args) => (await writes()).create(...args),
    update: async (...args) => (await writes()).update(...args),
    delete: async (...args) => (await writes()).delete(...args),
  };
}

/** @param loadCompiler called only to write a Node, for which no CRD does the validation */
export function kubernetesDatastore(
  cluster: ApiTransport,
  loadCompiler: () => Promise<CompileSchema>,
): CalicoDatastore {
  const api = datastoreTransport(cluster);
  const views: Readonly<Record<string, Verbs>> = {
    nodes: nodeView(api, loadCompiler),
    workloadendpoints: readOnly(async ({ namespace }) =>
      (await resource(api, pods, namespace).list()).items.flatMap(endpointsOf),
    ),
    profiles: readOnly(async () => [
      defaultAllowProfile,
      ...(await resource(api, namespaces).list()).items.map(namespaceProfile),
      ...(await resource(api, serviceAccounts).list()).items.map(serviceAccountProfile),
    ]),
  };
  const checked = checkedCrds(api);
  return {
    api: routedTransport(
      "kubernetes",
      (target) => {
        if (target.group !== calicoNodes.group || uncheckedResources.includes(target.resource))
          return api;
        return views[target.resource] ?? checked;
      },
      api.host,
    ),
    cluster,
    storesEndpoints: false,
    registerNode: (name) => resource(api, nodes).get(name),
    workloads: async (node) =>
      (
        await resource(api, pods).list(
          node ? { fieldSelector: fieldEquals("spec.nodeName", node) } : {},
        )
      ).items,
    trouble: () => undefined,
    [Symbol.asyncDispose]: async () => {},
  };
}
