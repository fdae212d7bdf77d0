// Publishes the host's addresses in Node annotations, and restores the annotations if they are
// removed or the Node is recreated. A user may choose other addresses of the same interface.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { Informer } from "../../client/informer.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Resync } from "../../network/resync.ts";
import { watchAddresses, watchNetwork } from "../../network/watcher.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import {
  addressesOf,
  annotate,
  interfacesAnnotation,
  listInterfaces,
} from "../model/annotations.ts";

export interface NodeAddressPublisherOptions {
  transport: ApiTransport;
  nodeName: string;
  uplink: string;
  address?: string | undefined;
  /** Creates the Node when it is missing. Without this, its kubelet has to. */
  register?: (() => Promise<unknown>) | undefined;
  /** Called for each new Node object of this name, and again if it throws. */
  onNodeRegistered(): Promise<unknown>;
  clock: Clock;
  log: Logger;
}

const publishedAddress = (node: coreV1.Node): string | undefined =>
  node.metadata.annotations?.["projectcalico.org/IPv4Address"];

const addressesOn = ({ metadata }: coreV1.Node): string[] =>
  ["IPv4Address", "IPv6Address"].flatMap(
    (name) => metadata.annotations?.[`projectcalico.org/${name}`]?.split("/")[0] ?? [],
  );

export class NodeAddressPublisher {
  readonly #failureLog: FailureLog;
  readonly #o: NodeAddressPublisherOptions;
  readonly #informer: Informer<coreV1.Node>;
  readonly #abort = new AbortController();
  readonly #published = Promise.withResolvers<void>();
  #resync: Resync | undefined;
  #unwatch: (() => Promise<void>)[] = [];
  /** The interfaces at the last sync. */
  #interfaces = "";
  #uid: string | undefined;
  #problem: string | undefined;
  #hasPublished = false;
  /** The addresses that this process has last put on the Node. */
  #written: readonly (string | undefined)[] = [];
  /** The addresses that someone else has put on the Node since the start. */
  #requested: readonly string[] = [];
  /** The Node before the first publication, if it had another address. */
  #replaced: coreV1.Node | undefined;

  constructor(options: NodeAddressPublisherOptions) {
    this.#o = options;
    this.#failureLog = new FailureLog({
      log: this.#o.log,
      recovery: "Published this node's addresses",
    });
    this.#informer = new Informer(options.transport, nodes, {
      clock: options.clock,
      fieldSelector: `metadata.name=${options.nodeName}`,
    });
  }

  get problem(): string | undefined {
    return this.#problem;
  }

  /**
   * Resolves when the addresses are published on the Node, or when stop() is called. Rejects if the
   * uplink has no address.
   */
  async start(): Promise<void> {
    const { clock, uplink } = this.#o;
    await addressesOf(uplink);
    if (this.#abort.signal.aborted) return;
    const options = {
      clock,
      changed: () => false,
      failed: () => this.#problem !== undefined,
      period: Number.POSITIVE_INFINITY,
    };
    const resync = new Resync(options, () => this.#sync(), this.#abort.signal);
    this.#resync = resync;
    this.#unwatch = [
      watchAddresses(() => resync.requestSync()),
      watchNetwork(({ links }) => {
        if (interfacesAnnotation(links.values()) !== this.#interfaces) resync.requestSync();
      }),
    ];
    this.#informer.on({
      add: () => resync.requestSync(),
      update: (before, node) => {
        const known = [...addressesOn(before), ...this.#written];
        if (addressesOn(node).some((address) => !known.includes(address)))
          this.#requested = addressesOn(node);
        resync.requestSync();
      },
      delete: () => resync.requestSync(),
    });
    this.#informer.start();
    void this.#informer.synced.then(() => resync.requestSync());
    await this.#published.promise;
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    this.#published.resolve();
    await Promise.all([
      this.#informer.stop(),
      ...this.#unwatch.map((unwatch) => unwatch()),
      this.#resync?.stopped,
    ]);
  }

  /** Throws if the address that this process replaced at its start has been put back. */
  #checkSoleOwner(node: coreV1.Node, own: string | null): void {
    const published = publishedAddress(node);
    if (!published || published === own || !this.#replaced || node === this.#replaced) return;
    if (published === publishedAddress(this.#replaced))
      throw new Error(
        `the host at ${published} also uses the node name ${this.#o.nodeName}: choose another with --node-name`,
      );
  }

  async #sync(): Promise<void> {
    const { transport, nodeName, uplink, address, register, onNodeRegistered, log } = this.#o;
    const node = this.#informer.lister.get(nodeName);
    if (!this.#informer.hasSynced) return;
    try {
      if (!node) {
        this.#problem ??= "waiting for the node to be registered";
        if (!register) return;
        await register();
        log.info("Node was missing from the datastore; registered it again", { node: nodeName });
        return;
      }
      const [{ IPv4 = null, IPv6 = null }, interfaces] = await Promise.all([
        addressesOf(uplink, [...addressesOn(node), address, ...this.#requested]),
        listInterfaces(),
      ]);
      this.#interfaces = interfaces;
      this.#checkSoleOwner(node, IPv4);
      if (node.metadata.uid !== this.#uid) await onNodeRegistered();
      this.#uid = node.metadata.uid;
      this.#written = [IPv4, IPv6].map((cidr) => cidr?.split("/")[0]);
      const refused = this.#requested.filter((one) => !this.#written.includes(one));
      if (refused.length > 0) {
        log.warn("Node has an address that its interface lacks; replacing it", {
          address: refused.join(),
          interface: uplink,
        });
        this.#requested = [];
      }
      await annotate(transport, node, { IPv4Address: IPv4, IPv6Address: IPv6 });
      if (!this.#hasPublished && publishedAddress(node) !== IPv4) this.#replaced = node;
      this.#hasPublished = true;
      // Resolve first: BGP does not need the interfaces, and must be able to start while the API
      // server is down.
      this.#published.resolve();
      await annotate(transport, node, { Interfaces: interfaces });
      this.#problem = undefined;
      this.#failureLog.succeeded();
    } catch (error) {
      const { message } = error as Error;
      this.#failureLog.failed("Failed to publish this node's addresses; will retry", error);
      this.#problem = message;
    }
  }
}
