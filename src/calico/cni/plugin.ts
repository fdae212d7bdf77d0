// Calico's CNI plugins: `calico` connects a pod, and `calico-ipam` assigns its addresses. Both run
// in the caller's process.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type Address, addressBits, formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { namespaces, pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type {
  CniCall,
  CniResult,
  InProcessCniPlugin,
  InProcessCniPlugins,
} from "../../network/cni.ts";
import { Ipam } from "../ipam/mod.ts";
import { containerHandle } from "../ipam/model/names.ts";
import { check, connect, disconnect, hostVethName } from "./link.ts";
import { type PodRequest, podRequest } from "./request.ts";

export interface CalicoCniOptions {
  transport: ApiTransport;
  nodeName: string;
  /** The prefix of host-side interface names. Upstream's is "cali". */
  linkPrefix: string;
  /** The pods' MTU if the configuration has none. */
  mtu?: () => number;
}

const MTU = 1500;

const handleOf = ({ config, containerId }: CniCall) =>
  containerHandle(config.name ?? "", containerId);
const hostCidr = (address: Address) => `${formatAddress(address)}/${addressBits(address.family)}`;

class Plugins {
  readonly #o: CalicoCniOptions;
  readonly #ipam: Ipam;

  constructor(options: CalicoCniOptions) {
    this.#o = options;
    this.#ipam = new Ipam(options.transport);
  }

  /** Assigns all of a pod's addresses, or none. */
  async #assign(call: CniCall, request: PodRequest): Promise<Address[]> {
    const { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: pod } = call.args;
    const handle = handleOf(call);
    const owner = {
      ...{ handle, node: this.#o.nodeName },
      attributes: {
        ...(pod && namespace ? { namespace, pod } : {}),
        timestamp: new Date().toISOString(),
      },
      ...(namespace ? { namespace } : {}),
    };
    const { addresses, families, pools } = request;
    try {
      if (addresses.length === 0)
        return await Promise.all(
          families.map((family) => this.#ipam.assign({ ...owner, family, pools: pools[family] })),
        );
      for (const address of addresses) await this.#ipam.assignAddress(address, owner);
      return addresses;
    } catch (error) {
      await this.#ipam.releaseHandle(handle);
      throw error;
    }
  }

  /** Reads the IPAM request from the annotations of the pod and its namespace. */
  async #request({ args, config }: CniCall): Promise<PodRequest> {
    const { K8S_POD_NAMESPACE: namespace, K8S_POD_NAME: name } = args;
    if (!namespace || !name) return podRequest({}, {}, config.ipam);
    const { transport } = this.#o;
    const [pod, podNamespace] = await Promise.all([
      resource<coreV1.Pod>(transport, pods, namespace).get(name),
      resource<coreV1.Namespace>(transport, namespaces).get(namespace),
    ]);
    return podRequest(
      pod.metadata.annotations ?? {},
      podNamespace.metadata.annotations ?? {},
      config.ipam,
    );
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
    if (command === "DEL") {
      await disconnect({ ifName, netns });
      await this.#ipam.releaseHandle(handleOf(call));
      return undefined;
    }
    if (command === "CHECK") {
      const given = (config.prevResult?.ips ?? []).flatMap(
        ({ address }) => parseAddress(address.split("/")[0]!) ?? [],
      );
      await check({ host, ifName, netns, addresses: given });
      return undefined;
    }
    const request = await this.#request(call);
    const addresses = await this.#assign(call, request);
    try {
      const mtu =
        typeof config.mtu === "number" && config.mtu > 0 ? config.mtu : (this.#o.mtu?.() ?? MTU);
      const limits = request.limits ?? {};
      const { mac } = await connect({
        ...{ host, ifName, netns, addresses, mtu, limits },
        ...(request.mac ? { mac: request.mac } : {}),
      });
      const { ips = [], ...result } = resultOf(addresses, config.cniVersion);
      const interfaces = [{ name: host }, { name: ifName, mac, sandbox: netns }];
      return { ...result, interfaces, ips: ips.map((ip) => ({ ...ip, interface: 1 })) };
    } catch (error) {
      await this.#ipam.releaseHandle(handleOf(call));
      throw error;
    }
  };

  readonly ipam: InProcessCniPlugin = async (call) => {
    const { command, args, config } = call;
    if (command === "DEL") await this.#ipam.releaseHandle(handleOf(call));
    if (command !== "ADD") return undefined;
    const wanted = args.IP ? parseAddress(args.IP) : undefined;
    if (args.IP && !wanted)
      throw new Error(`CNI_ARGS: ${JSON.stringify(args.IP)} is not an IP address`);
    const request = podRequest({}, {}, config.ipam);
    return resultOf(
      await this.#assign(call, { ...request, addresses: wanted ? [wanted] : [] }),
      config.cniVersion,
    );
  };
}

/** Results before version 1.0.0 include each address's IP version. */
const resultOf = (addresses: readonly Address[], cniVersion = "0.2.0"): CniResult => ({
  cniVersion,
  ips: addresses.map((a) => ({
    ...(cniVersion.startsWith("0.") ? { version: a.family === "IPv4" ? "4" : "6" } : {}),
    address: hostCidr(a),
  })),
});

export function calicoPlugins(options: CalicoCniOptions): InProcessCniPlugins {
  const plugins = new Plugins(options);
  return new Map([
    ["calico", plugins.calico],
    ["calico-ipam", plugins.ipam],
  ]);
}
