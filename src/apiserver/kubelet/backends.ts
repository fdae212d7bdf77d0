// Finds the server that the proxy subresource of a node, a pod or a Service leads to.

import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { serviceKeyOf, usablePorts } from "../../api/rules/endpoint-slices.ts";
import { badRequest, ignoreNotFound, notFound, serviceUnavailable } from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";
import { urlPort } from "../../platform/url-port.ts";
import { get } from "../registry/read.ts";
import type { Registry } from "../registry/registry.ts";
import { type KubeletLocation, kubeletOrigin } from "./location.ts";
import { originOf, type ProxyTarget, proxyTarget } from "./proxy-target.ts";

export interface Backend extends Pick<KubeletLocation, "origin" | "node"> {
  /** Only a kubelet gets the API server's credentials. */
  readonly isKubelet?: true;
}

/** A consistent read in the core group. Throws 404. */
export async function getCoreObject<T>(
  { resources }: Registry,
  plural: string,
  namespace: string | undefined,
  name: string,
): Promise<T> {
  return (await get(resources.mustFind("", "v1", plural), namespace, name)).object as T;
}

/** The items in order from a random one on. */
function fromRandomStart<T>(items: readonly T[] = []): T[] {
  const start = Math.floor(Math.random() * items.length);
  return [...items.slice(start), ...items.slice(0, start)];
}

export class ProxyBackends {
  readonly #registry: Registry;
  readonly #isProxyableIp: (ip: string) => boolean;

  constructor(registry: Registry, isProxyableIp: (ip: string) => boolean) {
    this.#registry = registry;
    this.#isProxyableIp = isProxyableIp;
  }

  resolve({ resource, namespace = "", name = "" }: Target): Promise<Backend> {
    const to = proxyTarget(name);
    const invalidRequest = () =>
      badRequest(`invalid ${resource.slice(0, -1)} request ${JSON.stringify(name)}`);
    if (!to) throw invalidRequest();
    if (resource === "services") return this.#ofService(namespace, to, name);
    // A non-numeric port could inject another host.
    if (!/^\d{0,5}$/.test(to.port) || Number(to.port) > 65_535) throw invalidRequest();
    return resource === "nodes" ? this.#ofNode(to) : this.#ofPod(namespace, to);
  }

  async #ofNode({ scheme, name, port }: ProxyTarget): Promise<Backend> {
    const node = await getCoreObject<core.Node>(this.#registry, "nodes", undefined, name);
    const origin = kubeletOrigin(node, this.#registry.resources.settings);
    if (!port || port === String(urlPort(origin))) return { origin, node: name, isKubelet: true };
    const ip = new URL(origin).hostname.replace(/^\[|\]$/g, "");
    if (!this.#isProxyableIp(ip)) throw badRequest("address not allowed");
    return { origin: originOf(scheme, ip, port), node: name };
  }

  async #ofPod(namespace: string, { scheme, name, port }: ProxyTarget): Promise<Backend> {
    const { spec, status } = await getCoreObject<core.Pod>(this.#registry, "pods", namespace, name);
    const ip = status?.podIP ?? "";
    if (!this.#isProxyableIp(ip)) throw badRequest("address not allowed");
    const declared = spec.containers.flatMap((c) => c.ports ?? [])[0]?.containerPort;
    const fallback = declared ?? (scheme === "https" ? 443 : 80);
    return { origin: originOf(scheme, ip, port || String(fallback)), node: spec.nodeName };
  }

  /** @param id the name in the path */
  async #ofService(namespace: string, to: ProxyTarget, id: string): Promise<Backend> {
    const isNumber = /^[+-]?\d+$/.test(to.port);
    const found = getCoreObject<core.Service>(this.#registry, "services", namespace, to.name);
    // Endpoints name their ports, so only a number needs the Service.
    const service = await (isNumber ? found : found.catch(ignoreNotFound));
    const ports = service?.spec.ports ?? [];
    let portName = to.port;
    if (isNumber) {
      const match = ports.find(({ port }) => port === Number(to.port));
      if (!match)
        throw serviceUnavailable(
          `no service port ${Number(to.port)} found for service ${JSON.stringify(to.name)}`,
        );
      portName = match.name ?? "";
    }
    const subsets = await this.#subsetsOf(namespace, to.name, service);
    for (const subset of subsets) {
      const port = subset.ports?.find(({ name = "" }) => name === portName)?.port;
      for (const address of port ? fromRandomStart(subset.addresses) : [])
        if (await this.#isPodAddress(address, namespace))
          return { origin: originOf(to.scheme, address.ip, String(port)), node: address.nodeName };
    }
    const subject = subsets.length === 0 ? to.name : id;
    throw serviceUnavailable(`no endpoints available for service ${JSON.stringify(subject)}`);
  }

  /** Users can put any address in an endpoint, so it must belong to a pod in the namespace. */
  async #isPodAddress(
    { ip, targetRef }: core.EndpointAddress,
    namespace: string,
  ): Promise<boolean> {
    const { name, namespace: podNamespace } = targetRef ?? {};
    if (podNamespace !== namespace || !name) return false;
    if (!this.#isProxyableIp(ip)) return false;
    const pod = await getCoreObject<core.Pod>(this.#registry, "pods", namespace, name).catch(
      ignoreNotFound,
    );
    return pod?.status?.podIPs?.some((p) => p.ip === ip) === true;
  }

  /**
   * The ready addresses of a Service. From 1.37 on they come from its EndpointSlices, those of its
   * primary IP family first.
   */
  async #subsetsOf(
    namespace: string,
    name: string,
    service: core.Service | undefined,
  ): Promise<readonly core.EndpointSubset[]> {
    const registry = this.#registry;
    if (!registry.gates.has("ServiceProxyEndpointSlices")) {
      const found = getCoreObject<core.Endpoints>(registry, "endpoints", namespace, name);
      const endpoints = await (service ? found : found.catch(() => missingService(name)));
      return fromRandomStart(endpoints.subsets);
    }
    const ipFamilies = service?.spec.ipFamilies;
    const rank = ({ addressType }: discovery.EndpointSlice) =>
      addressType === ipFamilies?.[0] ? 0 : 1;
    const slices = registry.resources
      .mustFind("discovery.k8s.io", "v1", "endpointslices")
      .watchCache.inNamespace(namespace)
      .map(({ object }) => object as discovery.EndpointSlice)
      .filter((slice) => serviceKeyOf(slice) === `${namespace}/${name}`);
    return fromRandomStart(slices)
      .sort((a, b) => rank(a) - rank(b))
      .map((slice) => ({
        ports: usablePorts(slice).map(({ name, port }) => ({ name, port })),
        addresses: (slice.endpoints ?? [])
          .filter(({ conditions }) => conditions?.ready !== false)
          .map(({ addresses, nodeName, targetRef }) => ({
            ip: addresses[0]!,
            nodeName,
            targetRef,
          })),
      }));
  }
}

function missingService(name: string): never {
  throw notFound({ resource: "services" }, name);
}
