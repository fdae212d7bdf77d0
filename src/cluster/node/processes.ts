// The processes of the nodes of `up`: each runs `kubun node`, all but the first in a network
// namespace.

import { mkdirSync } from "node:fs";
import { joinHostPort } from "../../api/rules/ip.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { urlPort } from "../../platform/url-port.ts";
import { createToken, listTokens } from "../credentials/tokens/secrets.ts";
import { bearerOf } from "../credentials/tokens/text.ts";
import { nodeLogFile } from "../logs/files.ts";
import { hostNetwork, hostNetworkOf } from "../machine/hosts/addresses.ts";
import { keepHostNamespaces } from "../machine/hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { podNetwork } from "../model/network-choice.ts";
import { firstNodeAddress, firstPodCidrs, nodeHome, nodeName } from "../model/node-layout.ts";
import { type NodeSettings, withOverrides } from "../model/node-settings.ts";
import { ProcessGroup, terminateGroup } from "../processes/process-group.ts";
import type { Progress } from "../processes/progress.ts";
import type { ComponentStatus } from "../processes/status-socket.ts";
import type { NodeHosts } from "./node-hosts.ts";
import { type NodeProcessFile, nodeFile, processDir } from "./process-file.ts";
import { registerNode, storedPodCidrs } from "./registration.ts";

export interface NodeProcessOptions {
  /**
   * 0 is the first node, whose certificates the main process has to issue: see `certificateSpecs`.
   */
  indexes: readonly number[];
  hosts: NodeHosts;
  /** `cluster.hostCidr` must be set if there is more than one node. */
  settings: NodeSettings;
  server: string;
  /** The API, with administrator credentials. */
  api: ApiTransport;
  verbosity: number;
}

export class NodeProcesses implements Component {
  readonly name = "further nodes"; // wording-ignore: a value of `status -o json`
  readonly #dir: DataDir;
  readonly #cluster: ClusterFile;
  readonly #options: NodeProcessOptions;
  readonly #group: ProcessGroup;
  readonly #tokens = new Map<number, string>();
  #unwatch: (() => Promise<void>) | undefined;

  constructor(dir: DataDir, cluster: ClusterFile, options: NodeProcessOptions) {
    this.#dir = dir;
    this.#cluster = cluster;
    this.#options = options;
    this.#group = new ProcessGroup({
      dir,
      command: "node",
      indexes: options.indexes,
      name: (index) => nodeName(cluster, index),
      commandPrefix: (index) => options.hosts.enterCommand(index),
      runDir: (index) => processDir(dir, cluster, index),
      logFile: nodeLogFile,
      verbosity: options.verbosity,
      settings: (index) => ({ file: nodeFile(cluster, index), content: this.#processFile(index) }),
      prepare: (index) =>
        void mkdirSync(nodeHome(dir, cluster, index).dir, { recursive: true, mode: 0o700 }),
    });
  }

  /**
   * Resolves once every node is serving, and rejects if one fails. Adopts processes that survived a
   * crash.
   * @param progress receives their startup steps
   */
  async start(progress?: Progress): Promise<void> {
    const { indexes } = this.#options;
    const workers = indexes.filter((index) => index > 0);
    if (workers.length > 0)
      await Promise.all([this.#makeHosts(workers), this.#findTokens(workers)]);
    else if (this.#cluster.perNode?.[0]?.labels) await this.#register(0);
    await this.startProcesses(progress);
  }

  /** The part of `start` that does not call the API, and that is enough for the first node. */
  async startProcesses(progress?: Progress): Promise<void> {
    const startOne = async (index: number): Promise<void> => {
      await this.#options.hosts.boot(index);
      await this.#group.adopt(index);
      await this.#group.start(index, progress);
    };
    await Promise.all(this.#options.indexes.map(startOne));
  }

  get stoppedNodes(): string[] {
    return this.#group.stoppedNodes;
  }

  notReady(): string | undefined {
    return this.#group.notReady();
  }

  /** Whether the node has booted without its kubelet, and so will not become Ready by itself. */
  hasFailedKubelet(index: number): boolean {
    const rows = this.#group.lastStatuses(index);
    return rows.some(({ name, absence }) => name === "kubelet" && absence === "failed");
  }

  components(): Promise<ComponentStatus[]> {
    return this.#group.components();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#group.stop(), this.#unwatch?.()]);
  }

  /** Creates the Node unless it exists, and returns its pod CIDRs. */
  #register(index: number): Promise<readonly string[]> {
    const { api, settings } = this.#options;
    const cluster = this.#cluster;
    const overrides = cluster.perNode?.[index];
    const { labels, taints } = withOverrides(settings, overrides);
    const podCidrs =
      index === 0 ? firstPodCidrs(cluster) : storedPodCidrs(nodeHome(this.#dir, cluster, index));
    return registerNode(api, api, {
      name: nodeName(cluster, index),
      labels: { ...labels, ...overrides?.labels },
      taints,
      podCidrs,
    });
  }

  /**
   * The routes between the hosts need the pod CIDRs. Nodes are registered in order, so that CIDRs
   * are assigned in node order.
   */
  async #makeHosts(workers: readonly number[]): Promise<void> {
    const { settings } = this.#options;
    const cluster = this.#cluster;
    const hosts = [];
    for (const index of [0, ...workers]) {
      const [podCidr, podCidrV6] = await this.#register(index);
      hosts.push({ index, podCidr, podCidrV6 });
    }
    this.#unwatch = await keepHostNamespaces(
      cluster,
      hostNetworkOf(cluster, settings.cluster.hostCidr!),
      hosts,
      await podNetwork(cluster),
    );
  }

  /**
   * Finds the nodes' tokens. These never expire, because a node needs its token again if the
   * machine was off until its certificates expired.
   */
  async #findTokens(workers: readonly number[]): Promise<void> {
    const { api } = this.#options;
    const stored = await listTokens(api, true);
    for (const index of workers) {
      const name = nodeName(this.#cluster, index);
      const options = {
        ttl: 0,
        nodeName: name,
        isLocal: true,
        description: "for a node of 'kubun up --nodes'",
      };
      this.#tokens.set(
        index,
        bearerOf(
          stored.find((token) => token.nodeName === name) ?? (await createToken(api, options)),
        ),
      );
    }
  }

  #processFile(index: number): NodeProcessFile {
    const { server } = this.#options;
    const settings = withOverrides(this.#options.settings, this.#cluster.perNode?.[index]);
    const { hostCidr } = settings.cluster;
    const ipV6 =
      this.#cluster.firstNodeIp && hostNetworkOf(this.#cluster, hostCidr!).v6?.address(index);
    if (index === 0)
      return {
        ip: firstNodeAddress(this.#cluster),
        ipV6,
        server,
        settings,
        hostNetworks: hostCidr ? [hostCidr] : [],
      };
    const { address, gateway } = hostNetwork(hostCidr!);
    return {
      ip: address(index),
      ipV6,
      server: `https://${joinHostPort(gateway, urlPort(server))}`,
      settings,
      token: this.#tokens.get(index),
    };
  }
}

/**
 * Ends the node processes of a cluster whose main process is gone: all, or those from node `from`
 * on.
 */
export const terminateNodeProcesses = (dir: DataDir, from = 1): Promise<void> =>
  terminateGroup(dir, "node", from);
