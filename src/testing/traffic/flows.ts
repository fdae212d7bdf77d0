// The clients and servers of a traffic agent. A server answers each message with its own name.
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";

export interface FlowTarget {
  /** "dns" is a query for `name` over UDP. */
  protocol: "tcp" | "udp" | "dns";
  ip: string;
  port: number;
  /** The source address. */
  from?: string | undefined;
  name?: string | undefined;
}

const udpSocketFor = (ip: string): UdpSocket => createSocket(ip.includes(":") ? "udp6" : "udp4");
const codeOf = (error: Error): string => (error as NodeJS.ErrnoException).code ?? error.message;
const rcodes = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"];

/** A recursive query for an A record. */
function dnsQuery(id: number, name: string): Buffer {
  const labels = name.split(".").flatMap((label) => [label.length, ...Buffer.from(label)]);
  return Buffer.from([id >> 8, id & 255, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...labels, 0, 0, 1, 0, 1]);
}

/** The address of a response's last record, or else its rcode. */
const dnsOutcome = (response: Buffer): string =>
  response.readUInt16BE(6) > 0 ? response.subarray(-4).join(".") : rcodes[response[3]! & 15]!;

/** One TCP connection, or one UDP socket. */
export class Flow {
  readonly #target: FlowTarget;
  readonly #waiting = new Map<number, (outcome: string) => void>();
  readonly #ready: Promise<unknown>;
  readonly #tcp: Socket | undefined;
  readonly #udp: UdpSocket | undefined;
  #next = 0;
  /** How the TCP connection has ended. */
  #end: string | undefined;

  constructor(target: FlowTarget) {
    const { protocol, ip, port, from } = target;
    this.#target = target;
    if (protocol === "tcp") {
      const socket = connect({
        host: ip,
        port,
        noDelay: true,
        ...(from && { localAddress: from }),
      });
      socket.on("error", (error) => this.#onEnd(codeOf(error)));
      socket.on("close", () => this.#onEnd("closed"));
      createInterface(socket)
        .on("line", (line) => this.#onAnswer(line))
        .on("error", () => undefined);
      this.#tcp = socket;
      this.#ready = Promise.resolve();
      return;
    }
    const socket = udpSocketFor(ip);
    socket.on("error", (error) => this.#fail(codeOf(error)));
    socket.on("message", (data) =>
      this.#onAnswer(
        protocol === "dns" ? `${data.readUInt16BE(0)} ${dnsOutcome(data)}` : `${data}`,
      ),
    );
    this.#udp = socket;
    this.#ready = new Promise<void>((done) =>
      socket.bind(0, from, () => socket.connect(port, ip, done)),
    );
  }

  /** Resolves with the server's name, an error code, "closed" or "timeout". */
  ask(timeout: number): Promise<string> {
    if (this.#end) return Promise.resolve(this.#end);
    const id = this.#next++ & 0xffff;
    return new Promise((resolve) => {
      const settle = (outcome: string): void => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        resolve(outcome);
      };
      const timer = setTimeout(settle, timeout, "timeout");
      this.#waiting.set(id, settle);
      this.#ready.then(() => this.#send(id)).catch((error) => settle(codeOf(error)));
    });
  }

  close(): void {
    this.#tcp?.destroy();
    this.#udp?.close();
  }

  #send(id: number): void {
    const { protocol, name } = this.#target;
    this.#tcp?.write(`${id}\n`);
    this.#udp?.send(protocol === "dns" ? dnsQuery(id, name!) : String(id), (error) => {
      if (error) this.#fail(codeOf(error));
    });
  }

  #onAnswer(line: string): void {
    const [id, ...answer] = line.split(" ");
    this.#waiting.get(Number(id))?.(answer.join(" "));
  }

  #onEnd(how: string): void {
    this.#end ??= how;
    this.#fail(this.#end);
  }

  #fail(outcome: string): void {
    for (const settle of this.#waiting.values()) settle(outcome);
  }
}

/** Serves TCP and UDP. */
export async function serve(ip: string, port: number, name: string): Promise<void> {
  const tcp = createServer({ noDelay: true }, (socket) => {
    socket.on("error", () => socket.destroy());
    createInterface(socket)
      .on("line", (id) => socket.write(`${id} ${name}\n`))
      .on("error", () => undefined);
  });
  const udp = udpSocketFor(ip);
  udp.on("error", () => undefined);
  udp.on("message", (id, from) => udp.send(`${id} ${name}`, from.port, from.address));
  await Promise.all([
    once(tcp.listen(port, ip), "listening"),
    once(udp.bind(port, ip), "listening"),
  ]);
}

/** The answer of `resolve` to every query. */
export const RESOLVED_ADDRESS = "203.0.113.7";

/** A resolver that answers with a TTL of 0. A label such as "after-1700" delays it by milliseconds. */
export async function resolve(ip: string, port: number): Promise<void> {
  const socket = udpSocketFor(ip);
  socket.on("error", () => undefined);
  socket.on("message", (query, from) => {
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const header = [query[0]!, query[1]!, 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
    const record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4];
    const address = RESOLVED_ADDRESS.split(".").map(Number);
    const response = Buffer.from([...header, ...question, ...record, ...address]);
    const delay = Number(/after-(\d+)/.exec(question.toString("latin1"))?.[1] ?? 0);
    setTimeout(() => socket.send(response, from.port, from.address), delay);
  });
  await once(socket.bind(port, ip), "listening");
}
