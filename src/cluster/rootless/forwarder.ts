// The machine's side of a rootless cluster's ports (port-protocol.ts).
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { readJson, writeAtomic } from "../../platform/files.ts";
import { splice } from "../../platform/splice.ts";
import { dialerSocket, type Forward, type ForwardRequest, forwarderSocket, line, type Refusals, readLine } from "./port-protocol.ts";

const keyOf = ({ from, to }: Forward): string => `${from.host} ${from.port} ${to.host} ${to.port}`;

export class Forwarder {
  readonly #runDir: string;
  /** The open listeners, by holder and then by `keyOf`. */
  readonly #open = new Map<string, Map<string, { forward: Forward; server: Server }>>();
  readonly #control = createServer((socket) => void this.#answer(socket));
  #last: Promise<unknown> = Promise.resolve();

  constructor(runDir: string) {
    this.#runDir = runDir;
  }

  /** Opens the ports again that an earlier forwarder had. */
  async start(): Promise<void> {
    for (const request of readJson<ForwardRequest[]>(this.#stateFile) ?? []) await this.#apply(request);
    rmSync(forwarderSocket(this.#runDir), { force: true });
    await once(this.#control.listen(forwarderSocket(this.#runDir)), "listening");
  }

  stop(): void {
    this.#control.close();
    for (const open of this.#open.values()) for (const { server } of open.values()) server.close();
  }

  get #stateFile(): string {
    return join(this.#runDir, "forwards.json");
  }

  async #answer(socket: Socket): Promise<void> {
    try {
      const request = await readLine<ForwardRequest>(socket);
      const applied = this.#last.then(() => this.#apply(request));
      this.#last = applied.catch(() => undefined);
      socket.resume().end(line(await applied));
    } catch {
      // The client reports a request without a response.
      socket.destroy();
    }
  }

  async #apply({ holder, forwards }: ForwardRequest): Promise<Refusals> {
    const open = this.#open.getOrInsert(holder, new Map());
    const wanted = new Map(forwards.map((forward) => [keyOf(forward), forward]));
    for (const [key, { server }] of open) {
      if (wanted.has(key)) continue;
      server.close();
      open.delete(key);
    }
    const refusals: Refusals = {};
    for (const [key, forward] of wanted) {
      try {
        if (!open.has(key)) open.set(key, { forward, server: await this.#listen(forward) });
      } catch (error) {
        refusals[forward.from.port] = (error as NodeJS.ErrnoException).code ?? String(error);
      }
    }
    const state = [...this.#open].map(([name, ports]) => ({ holder: name, forwards: [...ports.values()].map(({ forward }) => forward) }));
    writeAtomic(this.#stateFile, JSON.stringify(state), 0o600);
    return refusals;
  }

  async #listen({ from, to }: Forward): Promise<Server> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      const inside = connect({ path: dialerSocket(this.#runDir), allowHalfOpen: true });
      inside.write(line(to));
      splice(client, inside);
    });
    await once(server.listen(from), "listening");
    return server;
  }
}
