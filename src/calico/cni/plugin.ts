// Calico's CNI plugins: `calico` connects a pod, and `calico-ipam` assigns its addresses. Both run
// in the caller's process.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import {
  type Address,
  contains,
  formatAddress,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { namespaces, pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type {
  CniCall,
  CniResult,
  InProcessCniPlugin,
  InProcessCniPlugins,
} from "../../network/cni.ts";
import { forgetFlowsOf } from "../../network/released-addresses.ts";
import { logger } from "../../platform/log.ts";
import { Ipam } from "../ipam/mod.ts";
import { containerHandle } from "../ipam/model/names.ts";
import { hostVethName } from "../model/veth-name.ts";
import type { ContainerEndpoint } from "./endpoints.ts";
import { check, connect, disconnect, hostCidr, linkExists } from "./link.ts";
import { type PodRequest, podRequest } from "./request.ts";

export interface CalicoCniOptions {
  transport: ApiTransport;
  nodeName: string;
  /** The prefix of host-side interface names. Upstream's is "cali". */
  linkPrefix: string;
  /** The pods' MTU if the configuration has none. */
  mtu?: () => number | undefined;
  /** Set if the datastore stores WorkloadEndpoints. */
  endpointOf?: (call: CniCall) => ContainerEndpoint;
  /** Set for kubun's runtimes, which delete a pod's conntrack entries on any network. */
  runtimeForgetsFlows?: true;
  /**
   * Set if no other process connects this node's pods. The first ADD then releases the addresses of
   * all pods that were stopped while there was no API server.
   */
  handlesAllCalls?: true;
  /** Set where the host may be the user's machine: see `PodLink`. */
  withoutLinkLocal?: true;
}

interface ContainerSettings {
  container_settings?: { allow_ip_forwarding?: boolean };
}

const MTU = 1500;

const handleOf = ({ config, containerId }: CniCall) =>
  containerHandle(config.name ?? "", containerId);

function requestedAddresses({ args }: CniCall): Address[] {
  if (!args.IP) return [];
  const address = parseAddress(args.IP);
  if (!address) throw new Error(`CNI_ARGS: ${JSON.stringify(args.IP)} is not an IP address`);
  return [address];
}

class Plugins {
  readonly #o: CalicoCniOptions;
  readonly #ipam: Ipam;
  #earlierRunReleased: Promise<unknown> | undefined;

  constructor(options: CalicoCniOptions) {
    this.#o = options;
    this.#ipam = new Ipam(options.transport);
  }

  /** Assigns all of a pod's addresses, or none. */
  async #assign(call: CniCall, request: PodRequest): Promise<Address[]> {
    const { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: pod } = call.args;
    const handle = handleOf(call);
    const owner = {
      handle,
      node: this.#o.nodeName,
      attributes: {
        ...(pod && namespace ? { namespace, pod } : {}),
        timestamp: new Date().toISOString(),
      },
      ...(namespace ? { namespace } : {}),
    };
    const { addresses, families, pools } = request;
    if (addresses.length === 0 && families.length === 0)
      throw new Error(
        "no IP family is requested: check the annotation cni.projectcalico.org/ipFamilies, and assign_ipv4 and assign_ipv6",
      );
    try {
      if (addresses.length === 0) {
        // One at a time, or an assignment could finish after the release that follows a failure.
        const assigned: Address[] = [];
        for (const family of families)
          assigned.push(await this.#ipam.assign({ ...owner, family, pools: pools[family] }));
        return assigned;
      }
      for (const address of addresses) await this.#ipam.assignAddress(address, owner);
      return addresses;
    } catch (error) {
      await this.#release(call);
      throw error;
    }
  }

  /**
   * Releases the addresses of sandboxes that ended without a DEL, and returns whether there were
   * any. No ADD of a selected pod may be in progress: it has its addresses before its link.
   */
  async #releaseEndedSandboxes(
    call: CniCall,
    isSelected: (namespace: string, pod: string) => boolean,
  ): Promise<boolean> {
    const networkPrefix = handleOf({ ...call, containerId: "" });
    const ended = (await this.#ipam.allocationsOn(this.#o.nodeName)).filter(({ allocation }) => {
      const { handle_id: handle, secondary: { namespace, pod } = {} } = allocation.attribute;
      if (!namespace || !pod || !handle?.startsWith(networkPrefix)) return false;
      // All sandboxes of a pod use one link name, so without that link none is connected.
      return (
        isSelected(namespace, pod) && !linkExists(hostVethName(this.#o.linkPrefix, namespace, pod))
      );
    });
    await forgetFlowsOf(ended.map(({ allocation }) => formatAddress(allocation.address)));
    for (const [block, group] of Map.groupBy(ended, (one) => one.block))
      await this.#ipam.releaseAllocations(
        parseNetwork(block),
        group.map(({ allocation }) => allocation),
      );
    return ended.length > 0;
  }

  /** The garbage collector spares a pod's earlier addresses until the pod has others. */
  #releaseEarlierSandboxes(call: CniCall): Promise<boolean> {
    return this.#releaseEndedSandboxes(
      call,
      (namespace, pod) =>
        namespace === call.args.K8S_POD_NAMESPACE && pod === call.args.K8S_POD_NAME,
    );
  }

  /** Every ADD waits for this. After a failure, the garbage collector releases the addresses. */
  #releaseEarlierRun(call: CniCall): Promise<unknown> {
    this.#earlierRunReleased ??= this.#releaseEndedSandboxes(call, () => true).catch(
      (err: unknown) =>
        logger("calico").warn("Failed to release the IP addresses of stopped pods", { err }),
    );
    return this.#earlierRunReleased;
  }

  /** Outside Kubernetes, containers of two hosts may have the same ID, and so the same handle. */
  #release(call: CniCall): Promise<void> {
    return call.args.K8S_POD_NAME
      ? this.#ipam.releaseHandle(handleOf(call))
      : this.#ipam.releaseHandleOn(this.#o.nodeName, handleOf(call));
  }

  /** Reads the IPAM request from the annotations of the pod and its namespace. */
  async #request(
    { args, config }: CniCall,
    usesPod = true,
  ): Promise<PodRequest & { pod?: coreV1.Pod }> {
    const { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: name } = args;
    if (!namespace || !name || !usesPod) return podRequest({}, {}, config.ipam);
    const { transport } = this.#o;
    const [pod, podNamespace] = await Promise.all([
      resource<coreV1.Pod>(transport, pods, namespace).get(name),
      resource<coreV1.Namespace>(transport, namespaces).get(namespace),
    ]);
    const request = podRequest(
      pod.metadata.annotations ?? {},
      podNamespace.metadata.annotations ?? {},
      config.ipam,
    );
    return { ...request, pod };
  }

  #linkOf({ args, containerId }: CniCall): string {
    const { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: pod } = args;
    return namespace && pod
      ? hostVethName(this.#o.linkPrefix, namespace, pod)
      : hostVethName(this.#o.linkPrefix, "", containerId);
  }

  readonly calico: InProcessCniPlugin = async (call) => {
    const { command, ifName, netns, config } = call;
    if (config.ipam?.type !== undefined && config.ipam.type !== "calico-ipam")
      throw new Error(
        `ipam type ${JSON.stringify(config.ipam.type)} is not supported: calico requires calico-ipam`,
      );
    const host = this.#linkOf(call);
    const endpoint = this.#o.endpointOf?.(call);
    const otherInterface = async () => linkExists(host) && endpoint?.otherInterface();
    if (command === "DEL") {
      await disconnect({ ifName, netns });
      await endpoint?.remove();
      // A runtime calls DEL after a refused ADD. The handle then belongs to the other interface.
      if (await otherInterface()) return undefined;
      if (!this.#o.runtimeForgetsFlows) {
        const held = await this.#ipam.addressesOf(handleOf(call), this.#o.nodeName);
        await forgetFlowsOf(held.map(formatAddress));
      }
      await this.#release(call);
      return undefined;
    }
    if (command === "CHECK") {
      const given = (config.prevResult?.ips ?? []).flatMap(
        ({ address }) => parseAddress(address.split("/")[0]!) ?? [],
      );
      await check({ host, ifName, netns, addresses: given });
      if (endpoint && !(await endpoint.find()))
        throw new Error(`container ${call.containerId} has no WorkloadEndpoint: call DEL and ADD`);
      return undefined;
    }
    const existing = (await endpoint?.find())?.spec;
    if (existing) {
      const addresses = (existing.ipNetworks ?? []).map(
        (cidr) => parseAddress(cidr.split("/")[0]!)!,
      );
      await check({ host: existing.interfaceName, ifName, netns, addresses }).catch(
        ({ message }: Error) => {
          throw new Error(
            `container ${call.containerId} already has an endpoint, but ${message}: call DEL first`,
          );
        },
      );
      return linkResult(call, existing.interfaceName, existing.mac, addresses);
    }
    const other = await otherInterface();
    if (other)
      throw new Error(
        `container ${call.containerId} already has ${other}: calico supports one interface for each container`,
      );
    const request = await this.#request(call, endpoint?.usesPod);
    if (request.addresses.length === 0) request.addresses = requestedAddresses(call);
    if (this.#o.handlesAllCalls) await this.#releaseEarlierRun(call);
    // An ADD that was killed before it wrote the endpoint may have left its link and addresses.
    const held = endpoint ? await this.#ipam.addressesOf(handleOf(call), this.#o.nodeName) : [];
    const addresses =
      held.length === (request.addresses.length || request.families.length) && held.length > 0
        ? held
        : await this.#assign(call, request).catch(async (error: unknown) => {
            if (!(await this.#releaseEarlierSandboxes(call))) throw error;
            return this.#assign(call, request);
          });
    let isConnected = false;
    try {
      const mtu =
        typeof config.mtu === "number" && config.mtu > 0 ? config.mtu : (this.#o.mtu?.() ?? MTU);
      const limits = request.limits ?? {};
      const { mac } = await connect({
        host,
        linkPrefix: this.#o.linkPrefix,
        ifName,
        netns,
        addresses,
        mtu,
        limits,
        recordsRoutes: !endpoint,
        withoutLinkLocal: this.#o.withoutLinkLocal,
        forwards: (config as ContainerSettings).container_settings?.allow_ip_forwarding === true,
        ...(request.mac ? { mac: request.mac } : {}),
      });
      isConnected = true;
      await endpoint?.write(
        { interfaceName: host, mac, ipNetworks: addresses.map(hostCidr) },
        request.pod,
      );
      return linkResult(call, host, mac, addresses);
    } catch (error) {
      // An address is released only once nothing uses it. A write that timed out may have succeeded.
      if (isConnected) {
        await disconnect({ ifName, netns });
        await endpoint?.remove();
      }
      await this.#release(call);
      throw error;
    }
  };

  readonly ipam: InProcessCniPlugin = async (call) => {
    const { command, config } = call;
    if (command === "DEL") await this.#release(call);
    if (command !== "ADD") return undefined;
    const request = podRequest({}, {}, config.ipam);
    const requested = requestedAddresses(call);
    const addresses = await this.#assign(call, { ...request, addresses: requested });
    // Other plugins, such as macvlan, take the subnet from the prefix length.
    const blocks = requested.length > 0 ? [] : await this.#ipam.blocksOfHandle(handleOf(call));
    const cidrs = addresses.map((address) => {
      const block = blocks.find((one) => contains(one, address));
      return block ? `${formatAddress(address)}/${block.prefix}` : hostCidr(address);
    });
    return resultOf(cidrs, config.cniVersion);
  };
}

/** Results before 0.3.0 have a field for each IP family, and before 1.0.0 an IP version. */
function resultOf(cidrs: readonly string[], cniVersion = "0.2.0"): CniResult {
  const versionOf = (cidr: string): string => (cidr.includes(":") ? "6" : "4");
  if (/^0\.[12]\./.test(cniVersion))
    return { cniVersion, ...Object.fromEntries(cidrs.map((ip) => [`ip${versionOf(ip)}`, { ip }])) };
  return {
    cniVersion,
    ips: cidrs.map((address) => ({
      ...(cniVersion.startsWith("0.") ? { version: versionOf(address) } : {}),
      address,
    })),
  };
}

function linkResult(
  { config, ifName, netns }: CniCall,
  host: string,
  mac: string | undefined,
  addresses: readonly Address[],
): CniResult {
  const { ips, ...result } = resultOf(addresses.map(hostCidr), config.cniVersion);
  if (!ips) return result;
  const interfaces = [{ name: host }, { name: ifName, mac, sandbox: netns }];
  return { ...result, interfaces, ips: ips.map((ip) => ({ ...ip, interface: 1 })) };
}

export function calicoPlugins(options: CalicoCniOptions): InProcessCniPlugins {
  const plugins = new Plugins(options);
  return new Map([
    ["calico", plugins.calico],
    ["calico-ipam", plugins.ipam],
  ]);
}
