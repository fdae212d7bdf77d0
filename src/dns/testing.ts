// Test helpers: objects, a fake upstream server, and a client.

import packet, { type Answer, type Packet, type RecordType } from "dns-packet";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { KeyPair } from "../platform/crypto/certificate.ts";
import { freePort } from "../testing/ports.ts";
import { DEADLINE } from "../testing/until.ts";
import { withLengthPrefix } from "./frames.ts";
import { skipName } from "./wire.ts";

export function service(
  name: string,
  spec: Partial<coreV1.ServiceSpec>,
  namespace = "default",
): coreV1.Service {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace },
    spec: { type: "ClusterIP", ...spec },
  } as coreV1.Service;
}

export function slice(
  serviceName: string,
  endpoints: { ip: string; hostname?: string; ready?: boolean }[],
  ports: discoveryV1.EndpointPort[],
  namespace = "default",
): discoveryV1.EndpointSlice {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `${serviceName}-1`,
      namespace,
      labels: { "kubernetes.io/service-name": serviceName },
    },
    addressType: "IPv4",
    endpoints: endpoints.map(({ ip, hostname, ready = true }) => ({
      addresses: [ip],
      ...(hostname ? { hostname } : {}),
      conditions: { ready },
    })),
    ports,
  };
}

/**
 * A fake upstream DNS server on a free loopback port. `answers` holds its responses, keyed by "name
 * TYPE".
 */
export class FakeUpstream {
  readonly answers = new Map<
    string,
    {
      rcode?: string;
      answers?: Answer[];
      authorities?: Answer[];
      truncate?: boolean;
      isAuthentic?: boolean;
    }
  >();
  /** The received queries, as "udp name TYPE". */
  readonly queries: string[] = [];
  /** Does not answer while set. */
  silent = false;
  /** Called for each query over UDP. The answer is sent once the result has resolved. */
  hold: (() => Promise<unknown>) | undefined;
  /** Rejects EDNS, as old routers do. */
  rejectsEdns = false;
  #udp!: Bun.udp.Socket<"buffer">;
  #tcp!: Bun.TCPSocketListener<undefined>;
  port = 0;

  private constructor(
    readonly host: string,
    readonly tls: KeyPair | undefined,
  ) {}

  /** With a certificate, the server speaks TLS over TCP. */
  static async start(port = freePort(), host = "127.0.0.1", tls?: KeyPair): Promise<FakeUpstream> {
    const fake = new FakeUpstream(host, tls);
    await fake.#open(port);
    return fake;
  }

  async #open(port: number): Promise<void> {
    this.#udp = await Bun.udpSocket({
      hostname: this.host,
      port,
      socket: {
        data: async (socket, data, from, address) => {
          const answer = this.#answer(data, "udp");
          if (this.hold) await this.hold();
          if (answer && !socket.closed) socket.send(answer, from, address);
        },
        // The client may have closed its socket.
        error: () => {},
      },
    });
    this.port = this.#udp.port;
    this.#tcp = Bun.listen({
      hostname: this.host,
      port: this.port,
      ...(this.tls ? { tls: this.tls } : {}),
      socket: {
        data: (socket, data) => {
          // Parse whole messages, of which several may arrive at once.
          for (let rest = data; rest.length > 2; rest = rest.subarray(2 + rest.readUInt16BE(0))) {
            const answer = this.#answer(
              rest.subarray(2, 2 + rest.readUInt16BE(0)),
              this.tls ? "tls" : "tcp",
            );
            if (answer) socket.write(withLengthPrefix(answer));
          }
        },
      },
    });
  }

  #answer(message: Buffer, proto: "udp" | "tcp" | "tls"): Buffer | undefined {
    const query = packet.decode(message);
    const { name, type } = query.questions![0]!;
    if (type !== "HINFO" && name !== ".") this.queries.push(`${proto} ${name} ${type}`);
    if (this.silent) return undefined;
    // RFC 1035 lets a server that can't read a message send the header back.
    if (this.rejectsEdns && query.additionals!.length > 0)
      return Buffer.concat([message.subarray(0, 2), Buffer.of(0x81, 0x81, 0, 0, 0, 0, 0, 0, 0, 0)]);
    const found = this.answers.get(`${name} ${type}`) ?? { rcode: "NXDOMAIN" };
    const truncated = found.truncate && proto === "udp";
    const rcodes: Record<string, number> = { NXDOMAIN: 3, SERVFAIL: 2, REFUSED: 5 };
    const response = packet.encode({
      type: "response",
      id: query.id,
      flags:
        packet.RECURSION_DESIRED |
        packet.RECURSION_AVAILABLE |
        (truncated ? packet.TRUNCATED_RESPONSE : 0) |
        (found.isAuthentic ? packet.AUTHENTIC_DATA : 0) |
        (rcodes[found.rcode ?? ""] ?? 0),
      questions: query.questions,
      answers: truncated ? [] : (found.answers ?? []),
      authorities: found.authorities ?? [],
      additionals: [
        {
          type: "OPT",
          name: ".",
          udpPayloadSize: 1232,
          flags: 0,
          options: [],
        } as unknown as Answer,
      ],
    });
    // dns-packet would turn a dot within a label into a separator.
    message.copy(response, 12, 12, skipName(message, 12));
    return response;
  }

  stop(): void {
    this.#udp.close();
    this.#tcp.stop(true);
  }
}

/** Relays queries to another loopback port. */
export class Relay {
  /** The number of queries so far. */
  relayed = 0;
  #udp!: Bun.udp.Socket<"buffer">;

  private constructor(public to: number) {}

  static async start(to: number): Promise<Relay> {
    const relay = new Relay(to);
    relay.#udp = await Bun.udpSocket({
      hostname: "127.0.0.1",
      socket: {
        data: (socket, message, port, address) =>
          void relay.#forward(message, (answer) => socket.send(answer, port, address)),
        // The client may have closed its socket.
        error: () => {},
      },
    });
    return relay;
  }

  get port(): number {
    return this.#udp.port;
  }

  async #forward(message: Buffer, answer: (message: Buffer) => void): Promise<void> {
    this.relayed++;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, 3000);
    const upstreamSocket = await Bun.udpSocket({
      connect: { hostname: "127.0.0.1", port: this.to },
      socket: {
        data: (_, found) => {
          if (!this.#udp.closed) answer(found);
          resolve();
        },
        error: () => resolve(),
      },
    });
    upstreamSocket.send(message);
    await promise;
    clearTimeout(timer);
    upstreamSocket.close();
  }

  [Symbol.dispose](): void {
    this.#udp.close();
  }
}

export type DecodedResponse = Packet & { rcode: string; flag_tc: boolean; flag_aa: boolean };

/** Sends one UDP query. */
export async function sendQuery(
  port: number,
  name: string,
  type: RecordType,
  options: { edns?: number; raw?: Uint8Array } = {},
): Promise<DecodedResponse> {
  const { promise, resolve, reject } = Promise.withResolvers<DecodedResponse>();
  const timer = setTimeout(() => reject(new Error(`no answer for ${name} ${type}`)), DEADLINE);
  const socket = await Bun.udpSocket({
    connect: { hostname: "127.0.0.1", port },
    socket: {
      data: (_socket, data) => resolve(packet.decode(data) as unknown as DecodedResponse),
      error: (...args: unknown[]) => reject(args.at(-1)),
    },
  });
  const additionals = options.edns
    ? [
        {
          type: "OPT",
          name: ".",
          udpPayloadSize: options.edns,
          flags: 0,
          options: [],
        } as unknown as Answer,
      ]
    : [];
  socket.send(
    options.raw ??
      packet.encode({
        type: "query",
        id: 4711,
        flags: packet.RECURSION_DESIRED,
        questions: [{ name, type, class: "IN" }],
        additionals,
      }),
  );
  try {
    return await promise;
  } finally {
    clearTimeout(timer);
    socket.close();
  }
}

/** The data of the answers, as text. */
export function answerData(message: DecodedResponse): string[] {
  return (message.answers ?? []).map((a) => {
    const d = (a as { data: unknown }).data;
    if (a.type === "SRV") {
      const s = d as { priority: number; weight: number; port: number; target: string };
      return `${s.priority} ${s.weight} ${s.port} ${s.target}`;
    }
    return a.type === "TXT" ? String((d as Buffer[])[0]) : String(d);
  });
}
