// Asks the port forwarder to open host ports for the cluster. See port-protocol.ts.
import { connect } from "node:net";
import type * as core from "../../../api/gen/core/v1.ts";
import { Informer } from "../../../client/informer.ts";
import { pods, services } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { hostPortsOf } from "../../../gateway/model/host-ports.ts";
import type { Component } from "../../../platform/component.ts";
import {
  describeListenErrors,
  type Forward,
  type ForwardRequest,
  forwarderSocket,
  jsonLine,
  type ListenErrors,
  type RouteRequest,
  readJsonLine,
} from "./port-protocol.ts";

/** Milliseconds between attempts to open a port that is taken. */
const RETRY_INTERVAL = 5000;
const LOOPBACK = /^(127\.|::1$)/;

const nodePortsOf = ({ spec }: core.Service): number[] =>
  (spec.ports ?? []).flatMap(({ nodePort, protocol = "TCP" }) =>
    nodePort && protocol === "TCP" ? [nodePort] : [],
  );

export function askForwarder<T>(
  runDir: string,
  request: ForwardRequest | RouteRequest,
): Promise<T> {
  const socket = connect(forwarderSocket(runDir));
  socket.write(jsonLine(request));
  return readJsonLine<T>(socket).finally(() => socket.destroy());
}

export class HostPorts implements Component {
  readonly name = "port forwarding";
  /** The machine's address on which the API server, node ports and host ports are opened. */
  readonly address: string;
  readonly #runDir: string;
  readonly #clusterCidrs: readonly string[];
  readonly #informers: Pick<Informer<never>, "stop">[] = [];
  #retry: ReturnType<typeof setTimeout> | undefined;
  #syncing: Promise<void> = Promise.resolve();
  #syncedPorts: string | undefined;
  #problem: string | undefined;

  /** @param clusterCidrs the networks of the cluster's pods, Services and nodes */
  constructor(runDir: string, address: string, clusterCidrs: readonly string[] = []) {
    this.#clusterCidrs = clusterCidrs;
    this.#runDir = runDir;
    this.address = address;
  }

  async start(): Promise<void> {}

  notReady(): string | undefined {
    return this.#problem;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#informers.map((informer) => informer.stop()));
    await this.#syncing;
    clearTimeout(this.#retry);
  }

  /**
   * Replaces the host ports that are forwarded for `holder`, the name of their owner, such as
   * "workloads".
   */
  async publish(holder: string, forwards: ForwardRequest["forwards"]): Promise<ListenErrors> {
    return askForwarder(this.#runDir, { holder, forwards });
  }

  /** A forward whose clients on other machines reach `nodeIp` with their own addresses. */
  keepingClients({ from, to }: Forward, nodeIp: string = to.host): Forward {
    if (LOOPBACK.test(from.host) || LOOPBACK.test(nodeIp)) return { from, to };
    return { from, to: { ...to, remote: { host: nodeIp, clusterCidrs: this.#clusterCidrs } } };
  }

  /**
   * Forwards `port` on each address in `hosts` to the same port at `to`. Returns false if the port
   * is in use or needs root.
   * @param nodeIp replaces `to` for clients on other machines
   */
  async publishPort(
    holder: string,
    port: number,
    to: string,
    hosts: readonly string[] = [this.address],
    nodeIp: string = to,
  ): Promise<boolean> {
    const listenErrors = await this.publish(
      holder,
      hosts.map((host) =>
        this.keepingClients({ from: { host, port }, to: { host: to, port } }, nodeIp),
      ),
    );
    return listenErrors[port] === undefined;
  }

  /**
   * From now on keeps the node ports of Services, and the host ports of the node's pods, open on
   * the machine.
   */
  watchWorkloadPorts(api: ApiTransport, nodeName: string, nodeIp: string): void {
    const serviceInformer = new Informer<core.Service>(api, services);
    const podInformer = new Informer<core.Pod>(api, pods, {
      fieldSelector: `spec.nodeName=${nodeName}`,
    });
    const sync = async () => {
      const ports = [
        ...new Set([
          ...serviceInformer.lister.list().flatMap(nodePortsOf),
          ...podInformer.lister.list().flatMap(hostPortsOf),
        ]),
      ].sort();
      if (ports.join() === this.#syncedPorts && this.#problem === undefined) return;
      this.#syncedPorts = ports.join();
      const forwards = ports.map((port) =>
        this.keepingClients({
          from: { host: this.address, port },
          to: { host: nodeIp, port },
        }),
      );
      this.#problem = await this.publish("workloads", forwards).then(
        describeListenErrors,
        (error: Error) => error.message,
      );
      clearTimeout(this.#retry);
      if (this.#problem) this.#retry = setTimeout(onChange, RETRY_INTERVAL);
    };
    const onChange = () => {
      // Until both informers have synced, the forwarder keeps its ports from before a restart.
      if (serviceInformer.hasSynced && podInformer.hasSynced)
        this.#syncing = this.#syncing.then(sync);
    };
    for (const informer of [serviceInformer, podInformer]) {
      informer.on({ add: onChange, update: onChange, delete: onChange });
      informer.start();
      this.#informers.push(informer);
    }
    void Promise.all([serviceInformer.synced, podInformer.synced]).then(onChange);
  }
}
