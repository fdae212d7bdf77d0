// The cluster's side of port forwarding: connects to the targets of host ports, and relays DNS
// queries. See port-protocol.ts.
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { streamOf } from "../../platform/ffi.ts";
import { connectLoopback } from "../../platform/linux/netns.ts";
import { splice } from "../../platform/splice.ts";
import { relayDatagrams } from "./datagrams.ts";
import {
  type Address,
  type DnsRequest,
  dialerSocket,
  forwarderSocket,
  readJsonLine,
} from "./port-protocol.ts";
import { openRelayPort, type RelayPort } from "./relay-port.ts";

export interface DialerOptions {
  runDir: string;
  /** Where the cluster's DNS queries arrive. */
  dns: Address;
  /**
   * A file of the first node's network namespace, whose loopback has the API server and the
   * registry. Default: this process's.
   */
  nodeNetns?: string;
}

export class Dialer {
  readonly #options: DialerOptions;
  readonly #server = createServer(
    { allowHalfOpen: true },
    (socket) => void this.#relay(socket).catch(() => socket.destroy()),
  );
  readonly #dnsPorts: RelayPort[] = [];

  constructor(options: DialerOptions) {
    this.#options = options;
  }

  async start(): Promise<void> {
    const { runDir, dns } = this.#options;
    for (const protocol of ["UDP", undefined] as const) {
      const request: DnsRequest = { dns: protocol ?? "TCP" };
      this.#dnsPorts.push(
        await openRelayPort({ ...dns, protocol }, forwarderSocket(runDir), request),
      );
    }
    rmSync(dialerSocket(runDir), { force: true });
    await once(this.#server.listen(dialerSocket(runDir)), "listening");
  }

  async stop(): Promise<void> {
    for (const server of [this.#server, ...this.#dnsPorts]) server.close();
  }

  async #relay(client: Socket): Promise<void> {
    const to = await readJsonLine<Address>(client);
    if (to.protocol === "UDP") return relayDatagrams(client, to);
    const { nodeNetns } = this.#options;
    const options = { allowHalfOpen: true };
    const server =
      nodeNetns && to.host === "127.0.0.1"
        ? streamOf(await connectLoopback(nodeNetns, 4, to.port), options)
        : connect({ ...to, ...options });
    server.setNoDelay(true);
    if (client.destroyed) server.destroy();
    else splice(client, server);
  }
}
