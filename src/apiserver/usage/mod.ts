// The built-in metrics.k8s.io API, which scrapes kubelets. An APIService for this group, such as
// metrics-server's, replaces it.
import { formatDuration, formatTime } from "../../api/codec/time.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as metrics from "../../api/gen/metrics/v1.ts";
import { kindNamed } from "../../api/kinds/mod.ts";
import type { KubeObject } from "../../api/object.ts";
import { formatQuantity, fromValue } from "../../api/quantity.ts";
import { parseFieldSelector } from "../../api/rules/selectors.ts";
import { lacksKubelet } from "../../api/rules/simulated.ts";
import { notFound } from "../../api/status.ts";
import type { ListOptions, Target } from "../../client/transport.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { forEachInSlices } from "../../platform/time/slices.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";
import { kubeletOrigin } from "../kubelet/location.ts";
import { get, list } from "../registry/read.ts";
import type { Resources } from "../registry/registry.ts";
import { parseSelector, unknownFieldSelectorError } from "../registry/select.ts";
import { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import type { VirtualResource } from "../verbs/virtual.ts";
import { parseResourceMetrics } from "./exposition.ts";
import { type MetricsBatch, podUsages, type Usage, usageOf } from "./history.ts";
import { Scraper } from "./scraper.ts";

const log = logger("kube-apiserver");
/** The served versions, which have the same fields. */
const apiVersions = ["metrics.k8s.io/v1", "metrics.k8s.io/v1beta1"] as const;
type ApiVersion = (typeof apiVersions)[number];
type InAnyVersion<T> = Omit<T, "apiVersion"> & { apiVersion: ApiVersion };
/**
 * The timeout for scraping one kubelet, in milliseconds. A list of all nodes waits for the slowest
 * kubelet.
 */
const SCRAPE_TIMEOUT = 5000;
/** The resourceVersion that reads from the cache, which is recent enough for averages. */
const CACHED = "0";

/** Reads the counters of a node's kubelet. */
function kubeletMetricsReader(
  resources: Resources,
  tls: TlsClientOptions,
): (node: string) => Promise<MetricsBatch | undefined> {
  const client = import("../kubelet/client.ts").then(
    ({ KubeletClient }) => new KubeletClient({ tls, tunnels: resources.tunnels }),
  );
  const failing = new Map<string, FailureLog>();
  return async (name) => {
    try {
      const node = (await get(resources.mustFind("", "v1", "nodes"), undefined, name, CACHED))
        .object as core.Node;
      const location = {
        origin: kubeletOrigin(node, resources.settings),
        node: name,
        path: "/metrics/resource",
      };
      const response = await (await client).get(location, AbortSignal.timeout(SCRAPE_TIMEOUT));
      failing.get(name)?.succeeded();
      failing.delete(name);
      return parseResourceMetrics(await response.text(), Date.now());
    } catch (error) {
      // As with metrics-server, a node that does not respond has no metrics.
      const options = {
        log,
        recovery: "Scraped node",
        fields: { node: name },
        quietPeriod: SCRAPE_TIMEOUT,
      };
      const failures = failing.getOrInsertComputed(name, () => new FailureLog(options));
      failures.failed("Failed to scrape node", error);
      return undefined;
    }
  };
}

const resourcesOf = ({ cpu, memory }: Usage) => ({
  cpu: formatQuantity({ nano: BigInt(Math.round(cpu * 1e9)), format: "DecimalSI" }),
  memory: fromValue(Math.round(memory), "BinarySI"),
});

const metadataOf = ({ metadata }: KubeObject) => ({
  name: metadata.name,
  ...(metadata.namespace ? { namespace: metadata.namespace } : {}),
  creationTimestamp: formatTime(Math.floor(Date.now() / 1000)),
  ...(metadata.labels ? { labels: metadata.labels } : {}),
});

const timeWindowOf = ({ time, window }: Usage) => ({
  timestamp: formatTime(Math.floor(time / 1000)),
  window: formatDuration(Math.round(window * 1e6)),
});

/** Only the metadata fields are selectable. */
function checkFields({ fieldSelector = "" }: ListOptions): void {
  for (const { field } of fieldSelector === ""
    ? []
    : parseSelector(parseFieldSelector, fieldSelector).requirements)
    if (field !== "metadata.name" && field !== "metadata.namespace")
      throw unknownFieldSelectorError(field);
}

export function metricsApiResources(
  resources: Resources,
  tls: TlsClientOptions,
  now: () => number,
): VirtualResource[] {
  let instance: Scraper | undefined;
  const scraper = () => {
    instance ??= new Scraper(kubeletMetricsReader(resources, tls));
    return instance;
  };
  const listEntries = async (plural: string, options: ListOptions, namespace?: string) => {
    checkFields(options);
    const { labelSelector, fieldSelector } = options;
    return (
      await list(resources.mustFind("", "v1", plural), namespace, {
        labelSelector,
        fieldSelector,
        resourceVersion: CACHED,
      })
    ).entries;
  };

  const isSimulated = (name: string): boolean => {
    const node = resources.mustFind("", "v1", "nodes").watchCache.get(name)?.object as
      | core.Node
      | undefined;
    return node !== undefined && lacksKubelet(node);
  };
  const simulatedUsage = async (nodes: readonly string[]) =>
    nodes.some(isSimulated)
      ? new (await import("../simulated/usage.ts")).SimulatedUsage(resources, now())
      : undefined;

  /** Scrapes those of the nodes that have a kubelet. */
  const historiesOf = async (nodes: readonly string[]) =>
    new Map(
      await Promise.all(
        nodes
          .filter((name) => !isSimulated(name))
          .map(async (name) => [name, await scraper().historyOf(name)] as const),
      ),
    );

  const nodeMetricsOf = async (
    entries: readonly Entry[],
    apiVersion: ApiVersion,
  ): Promise<Entry[]> => {
    const names = entries.map(({ key }) => key);
    const simulated = await simulatedUsage(names);
    const histories = await historiesOf(names);
    const found: Entry[] = [];
    await forEachInSlices(entries, ({ key, object }) => {
      const samples = histories.get(key)?.get("");
      const used = samples ? usageOf(samples) : simulated?.nodeUsage(key);
      if (!used) return;
      const node: InAnyVersion<metrics.NodeMetrics> = {
        apiVersion,
        kind: "NodeMetrics",
        metadata: metadataOf(object),
        ...timeWindowOf(used),
        usage: resourcesOf(used),
      };
      found.push(new Entry(key, 0, node));
    });
    return found;
  };

  const podMetricsOf = async (
    entries: readonly Entry[],
    apiVersion: ApiVersion,
  ): Promise<Entry[]> => {
    const nodeOf = (e: Entry) => (e.object as core.Pod).spec.nodeName;
    const nodes = [...new Set(entries.map(nodeOf))].filter(
      (name) => name !== undefined && name !== "",
    ) as string[];
    const simulated = await simulatedUsage(nodes);
    const usageByNode = new Map(
      Array.from(await historiesOf(nodes), ([name, history]) => [
        name,
        podUsages(history ?? new Map()),
      ]),
    );
    const found: Entry[] = [];
    await forEachInSlices(entries, (entry) => {
      const containers = [
        ...(usageByNode.get(nodeOf(entry) ?? "")?.get(entry.key) ??
          simulated?.podUsage(entry.object as core.Pod) ??
          []),
      ];
      if (containers.length === 0) return;
      const earliest = containers.map(([, u]) => u).reduce((a, b) => (b.time < a.time ? b : a));
      const pod: InAnyVersion<metrics.PodMetrics> = {
        apiVersion,
        kind: "PodMetrics",
        metadata: metadataOf(entry.object),
        ...timeWindowOf(earliest),
        containers: containers.map(([name, u]) => ({ name, usage: resourcesOf(u) })),
      };
      found.push(new Entry(entry.key, 0, pod));
    });
    return found;
  };

  const resource = (
    apiVersion: ApiVersion,
    name: "NodeMetrics" | "PodMetrics",
    plural: string,
    metricsOf: typeof nodeMetricsOf,
  ): VirtualResource => ({
    info: kindNamed(`${apiVersion}/${name}`),
    list: async (options, { namespace }) => ({
      entries: await metricsOf(await listEntries(plural, options, namespace), apiVersion),
      resourceVersion: "",
    }),
    async get({ namespace, name: objectName }: Target & { name: string }) {
      const [found] = await metricsOf(
        [await get(resources.mustFind("", "v1", plural), namespace, objectName, CACHED)],
        apiVersion,
      );
      if (!found)
        throw notFound(
          { group: "metrics.k8s.io", resource: name.toLowerCase() },
          objectKey(namespace, objectName),
        );
      return found;
    },
  });
  return apiVersions.flatMap((v) => [
    resource(v, "NodeMetrics", "nodes", nodeMetricsOf),
    resource(v, "PodMetrics", "pods", podMetricsOf),
  ]);
}
