// Lists and deletes conntrack entries.
import { bytesOf, type Family, parseAddress } from "../api/rules/ip.ts";
import { deleteFlows, type FlowTuple } from "../platform/linux/conntrack-delete.ts";
import type { Logger } from "../platform/log.ts";
import { run } from "../platform/process.ts";

/** A connection of a protocol that has ports. */
export interface TrackedFlow {
  /** As conntrack names it: "tcp", "udp", "sctp". */
  protocol: string;
  source: string;
  sourcePort: number;
  /** The original destination. */
  destination: string;
  destinationPort: number;
  /** The destination after DNAT. */
  backend: string;
  backendPort: number;
  /** Both ends have closed the connection. */
  closed?: true;
  /**
   * The handshake is complete and neither end has closed. For UDP, the kernel has seen traffic in
   * both directions.
   */
  established?: true;
}

/** Parses a line of `conntrack -L`. Returns undefined for protocols without ports. */
export function parseFlow(line: string): TrackedFlow | undefined {
  const fields = [...line.matchAll(/\b(src|dst|sport|dport)=(\S+)/g)].map((m) => m[2]!);
  if (fields.length < 8) return undefined;
  const [source, destination, sourcePort, destinationPort, backend, , backendPort] = fields;
  return {
    protocol: line.slice(0, line.indexOf(" ")),
    source: source!,
    sourcePort: Number(sourcePort),
    destination: destination!,
    destinationPort: Number(destinationPort),
    backend: backend!,
    backendPort: Number(backendPort),
    ...(/\b(TIME_WAIT|CLOSE|CLOSED|SHUTDOWN_ACK_SENT)\b/.test(line) ? { closed: true } : {}),
    ...(/^udp.*\[ASSURED\]|\bESTABLISHED\b/.test(line) ? { established: true } : {}),
  };
}

/** The IP protocol numbers of protocols with ports. */
const protocolNumbers: Readonly<Record<string, number>> = {
  tcp: 6,
  udp: 17,
  dccp: 33,
  sctp: 132,
  udplite: 136,
};

function tupleOf({
  protocol,
  source,
  destination,
  sourcePort,
  destinationPort,
}: TrackedFlow): FlowTuple[] {
  const [from, to, number] = [
    parseAddress(source),
    parseAddress(destination),
    protocolNumbers[protocol],
  ];
  if (!from || !to || number === undefined) return [];
  return [
    {
      protocol: number,
      source: bytesOf(from),
      destination: bytesOf(to),
      sourcePort,
      destinationPort,
    },
  ];
}

export class Conntrack {
  readonly #prefix: readonly string[];
  readonly #log: Logger;
  /** Describes the consequence of a missing conntrack program, for the warning. */
  readonly #consequence: string;
  #missing = false;

  constructor(prefix: readonly string[], log: Logger, consequence: string) {
    this.#prefix = prefix;
    this.#log = log;
    this.#consequence = consequence;
  }

  /** Lists a family's flows, optionally for one protocol. */
  async list(family: Family, protocol?: string): Promise<TrackedFlow[]> {
    const listed = await this.#run(
      "-L",
      "-f",
      family.toLowerCase(),
      ...(protocol ? ["-p", protocol] : []),
    );
    return listed.split("\n").flatMap((line) => parseFlow(line) ?? []);
  }

  /** Deletes the flows' entries, and ignores those that no longer exist. */
  async delete(family: Family, flows: readonly TrackedFlow[]): Promise<void> {
    if (flows.length === 0) return;
    // With a command prefix, netlink cannot be used directly, so run the slower program.
    if (this.#prefix.length > 0)
      for (const { protocol, source, sourcePort, destination, destinationPort } of flows) {
        const ends = [
          "-s",
          source,
          "--sport",
          String(sourcePort),
          "-d",
          destination,
          "--dport",
          String(destinationPort),
        ];
        await this.#run("-D", "-f", family.toLowerCase(), "-p", protocol, ...ends);
      }
    else deleteFlows(flows.flatMap(tupleOf));
  }

  /** Ignores the exit code, because conntrack exits with 1 when nothing matches. */
  async #run(...args: string[]): Promise<string> {
    if (this.#missing) return "";
    try {
      return (await run([...this.#prefix, "conntrack", ...args])).stdout;
    } catch (e) {
      if ((e as NodeJS.ErrnoException).code !== "ENOENT") throw e;
      this.#missing = true;
      this.#log.warn(
        `conntrack is not installed, so ${this.#consequence}: install the conntrack package`,
      );
      return "";
    }
  }
}
