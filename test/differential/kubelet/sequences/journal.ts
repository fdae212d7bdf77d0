// The journal that containers keep from inside. Each start, hook, probe and stop signal is a request
// to this server. It answers probes at once, and holds the others open until the test releases them.
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";

/** "run" lasts from a container's start to its exit, and "listen" until it opens its port. */
export type Step = "run" | "listen" | "postStart" | "preStop" | "signal";
export const probeTypes = ["startup", "readiness", "liveness"] as const;
export type ProbeType = (typeof probeTypes)[number];

/** Successful responses that Go accepts, however irregular. */
export const responses = [
  "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok",
  "HTTP/1.1 200 OK\n\nok\n",
  "HTTP/1.0   204\n\n",
  "HTTP/1.1 200 OK\r\nX Y: 1\r\n folded\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok, and more",
  "HTTP/1.1 103 Early\n\nHTTP/1.1 200 OK\nContent-Length: 9\nTransfer-Encoding: chunked\n\n2 \r\nok\r\n0\r\n\r\n",
  "HTTP/3.0 200 OK\r\n\r\n",
];
const UNAVAILABLE = "HTTP/1.1 503 Unavailable\r\nContent-Length: 0\r\n\r\n";

export class ContainerJournal {
  /** How often each step has begun. */
  readonly counts: Partial<Record<Step, number>> = {};
  /** The probes of the current run. */
  readonly probed = new Set<ProbeType>();
  readonly failing = new Set<ProbeType>();
  /** When each step and probe first came, in milliseconds. */
  readonly firstAt: Partial<Record<Step | ProbeType, number>> = {};
  /** Of the last run, once it has been told to exit. */
  exitCode: number | undefined;
  readonly #held = new Map<Step, Socket>();
  #isOver = false;

  get runs(): number {
    return this.counts.run ?? 0;
  }

  get isAlive(): boolean {
    return this.runs > 0 && this.exitCode === undefined;
  }

  /** The steps that are open, apart from "run". */
  get held(): Step[] {
    return [...this.#held.keys()].filter((step) => step !== "run").sort();
  }

  /** Ends a step. The hook or the container exits with `code`. */
  release(step: Step, code: number): void {
    if (step === "run" || step === "signal") this.exitCode = code;
    this.#held.get(step)?.end(`HTTP/1.1 200 OK\r\n\r\n${code}`);
    this.#held.delete(step);
  }

  /** Ends all steps, also those to come. */
  releaseForever(): void {
    this.#isOver = true;
    for (const step of this.#held.keys()) this.release(step, 0);
  }

  begin(step: Step, socket: Socket): void {
    this.counts[step] = (this.counts[step] ?? 0) + 1;
    this.firstAt[step] ??= performance.now();
    this.#held.set(step, socket);
    if (this.#isOver && step !== "run") this.release(step, 0);
    if (step !== "run") return;
    this.exitCode = undefined;
    this.probed.clear();
  }

  probe(type: ProbeType, response: string, socket: Socket): void {
    this.probed.add(type);
    this.firstAt[type] ??= performance.now();
    socket.end(this.failing.has(type) ? UNAVAILABLE : response);
  }
}

export class Journal implements Disposable {
  readonly #containers = new Map<string, ContainerJournal>();
  readonly #sockets = new Set<Socket>();
  readonly #server: Server = createServer((socket) => this.#accept(socket));

  /** Returns the port. */
  async listen(host: string): Promise<number> {
    await once(this.#server.listen(0, host), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  /** @param path /NAMESPACE/POD/CONTAINER */
  of(path: string): ContainerJournal {
    if (!this.#containers.has(path)) this.#containers.set(path, new ContainerJournal());
    return this.#containers.get(path)!;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Takes GET /NAMESPACE/POD/CONTAINER/STEP, or /NAMESPACE/POD/CONTAINER/PROBE?RESPONSE. */
  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    // Containers are killed with their connections open.
    socket.on("error", () => socket.destroy());
    let request = "";
    socket.on("data", (data) => {
      request += data;
      if (!request.endsWith("\r\n\r\n")) return;
      const [, path = "", name, response = "0"] = /^GET (\S+)\/(\w+)\??(\d+)? /.exec(request) ?? [];
      const type = probeTypes.find((candidate) => candidate === name);
      if (type) this.of(path).probe(type, responses[Number(response)]!, socket);
      else this.of(path).begin(name as Step, socket);
    });
  }
}
