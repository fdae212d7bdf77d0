// Opens the gateway's connections to backends in the network namespace of its pod, so that network
// policies see that pod. Without the pod it opens none, because a node passes every policy.
import { closeSync, fstatSync, openSync, statSync } from "node:fs";
import { GATEWAY_POD_NAMESPACE, gatewayPodName } from "../../../api/rules/gateway-pod.ts";
import { NoBackendNetwork } from "../../../gateway/model/backend-network.ts";
import { setOption, sockaddrOf } from "../../../network/relay/sockets.ts";
import { closeDescriptor, libc, ptr } from "../../../platform/ffi.ts";
import { connectFrom } from "../../../platform/linux/netns.ts";
import { logger } from "../../../platform/log.ts";
import type { OpenTcp } from "../../../platform/runtime/verified-socket.ts";
import { realClock, wait } from "../../../platform/time/clock.ts";
import { waitAtMost } from "../../../platform/time/wait.ts";
import { POD_UID_LABEL } from "../../../pod/labels.ts";
import { connect, createClient } from "../../../rpc/client.ts";
import { ContainerState, RuntimeService } from "../../../rpc/gen/cri/runtime_pb.ts";

const log = logger("gateway");

/** Milliseconds for which connections wait for a missing pod, before they fail at once. */
const START_TIMEOUT = 10_000;
/** Milliseconds between checks, while the pod is expected to start, and otherwise. */
const intervals = { starting: 100, steady: 1000 };
const CRI_TIMEOUT = 2000;
/**
 * Seconds of silence before a TCP keep-alive probe, and between probes. A policy resets a connection
 * only in reply to a packet, and the gateway sends none while it reads a response.
 */
const KEEPALIVE_PERIOD = 5;

/** Undefined if the file is gone, as the namespace of a process that has ended. */
function inodeOf(path: string): number | undefined {
  try {
    return statSync(path).ino;
  } catch {
    return undefined;
  }
}

/** The network namespace of a process. It is held open, because the PID can be reused. */
class HeldNamespace {
  readonly #ofProcess: string;
  readonly #fd: number;
  readonly #inode: number;
  /** The inode of the last socket that had each descriptor. The runtime closes them. */
  readonly #sockets = new Map<number, number>();
  #isClosed = false;

  constructor(pid: number) {
    this.#ofProcess = `/proc/${pid}/ns/net`;
    this.#fd = openSync(this.#ofProcess, "r");
    this.#inode = fstatSync(this.#fd).ino;
  }

  /** Whether the process still runs, and has another network than this one. */
  get isUsable(): boolean {
    return inodeOf(this.#ofProcess) === this.#inode && inodeOf("/proc/self/ns/net") !== this.#inode;
  }

  async connect(address: Uint8Array, timeout: number): Promise<number> {
    const fd = await connectFrom(`/proc/self/fd/${this.#fd}`, address, timeout);
    if (this.#isClosed) {
      closeDescriptor(fd);
      throw new Error("the gateway's pod has stopped");
    }
    setOption(fd, "keepAlive", 1);
    setOption(fd, "keepIdle", KEEPALIVE_PERIOD);
    setOption(fd, "keepInterval", KEEPALIVE_PERIOD);
    this.#sockets.set(fd, fstatSync(fd).ino);
    return fd;
  }

  /** Resets the connections, which would otherwise wait for a link that is gone. */
  close(): void {
    this.#isClosed = true;
    // Connecting to the family AF_UNSPEC dissolves a connection (connect(2)).
    const unspecified = new Uint8Array(16);
    for (const [fd, inode] of this.#sockets)
      if (inodeOf(`/proc/self/fd/${fd}`) === inode)
        libc().connect(fd, ptr(unspecified), unspecified.length);
    closeSync(this.#fd);
  }
}

export class PodDialer {
  readonly #podName: string;
  readonly #podUid: string;
  readonly #runtimeSocket: string;
  readonly #stopped = new AbortController();
  /** It stays while the runtime restarts, as during a change of settings. */
  #namespace: HeldNamespace | undefined;
  #found = Promise.withResolvers<void>();
  #missingSince = performance.now();
  #lookupError: Error | undefined;

  /** @param runtimeSocket the path of the node's CRI socket */
  constructor(nodeName: string, podUid: string, runtimeSocket: string) {
    this.#podName = gatewayPodName(nodeName);
    this.#podUid = podUid;
    this.#runtimeSocket = runtimeSocket;
  }

  start(): void {
    void this.#follow();
  }

  stop(): void {
    this.#stopped.abort();
    this.#found.resolve();
  }

  notReady(): string | undefined {
    if (this.#current() || this.#timeLeft > 0) return undefined;
    const cause = this.#lookupError ? ` (${this.#lookupError.message})` : "";
    return `its pod is not running${cause}: see kubectl describe pod -n ${GATEWAY_POD_NAMESPACE} ${this.#podName}`;
  }

  /** Resolves when the pod runs, or is overdue. */
  async settled(): Promise<void> {
    if (!this.#current() && this.#timeLeft > 0)
      await waitAtMost(this.#found.promise, this.#timeLeft);
  }

  readonly openTcp: OpenTcp = async ({ host, port }, timeout) => {
    await this.settled();
    const namespace = this.#current();
    if (!namespace) throw new NoBackendNetwork("the gateway's pod is not running");
    return namespace.connect(sockaddrOf({ ip: host, port }), timeout);
  };

  get #timeLeft(): number {
    return this.#missingSince + START_TIMEOUT - performance.now();
  }

  #current(): HeldNamespace | undefined {
    if (!this.#namespace || this.#namespace.isUsable) return this.#namespace;
    log.warn("The gateway's pod has stopped", { pod: this.#podName });
    this.#namespace.close();
    this.#namespace = undefined;
    this.#missingSince = performance.now();
    this.#found = Promise.withResolvers();
    return undefined;
  }

  async #follow(): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      try {
        if (!this.#current()) this.#attach(await this.#findProcess());
        this.#lookupError = undefined;
      } catch (error) {
        this.#lookupError = error as Error;
      }
      const isStarting = !this.#namespace && this.#timeLeft > 0;
      await wait(realClock, isStarting ? intervals.starting : intervals.steady, signal);
    }
  }

  #attach(pid: number | undefined): void {
    if (!pid) return;
    const namespace = new HeldNamespace(pid);
    if (!namespace.isUsable) return namespace.close();
    this.#namespace = namespace;
    this.#found.resolve();
  }

  async #findProcess(): Promise<number | undefined> {
    const channel = connect({ unix: this.#runtimeSocket });
    try {
      const cri = createClient(RuntimeService, channel);
      const options = { timeout: CRI_TIMEOUT };
      const labelSelector = { [POD_UID_LABEL]: this.#podUid };
      const filter = { labelSelector, state: { state: ContainerState.CONTAINER_RUNNING } };
      const [container] = (await cri.listContainers({ filter }, options)).containers;
      if (!container) return undefined;
      const request = { containerId: container.id, verbose: true };
      const { info } = await cri.containerStatus(request, options);
      return (JSON.parse(info.info ?? "{}") as { pid?: number }).pid;
    } finally {
      await channel.close();
    }
  }
}
