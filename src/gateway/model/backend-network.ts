// The network from which the gateway connects to backends, if that is not its own.
import type { OpenTcp } from "../../platform/runtime/verified-socket.ts";

export interface BackendNetwork {
  /** Rejects with a NoBackendNetwork while the network does not exist. */
  readonly openTcp: OpenTcp;
  /** Resolves when the network exists, or is overdue. */
  settled(): Promise<void>;
  /** Resolves with the network policy that keeps connections from an address, if one is found. */
  findDenial(ip: string, port: number): Promise<string | undefined>;
}

/** A request gets a 503, with the message as its reason. */
export class NoBackendNetwork extends Error {}
