// A relay in front of a dependency, with which a test takes it down or makes it hang.
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { freePort } from "../../src/testing/ports.ts";

export type State = "up" | "down" | "hanging";

/** A port on loopback, or the path of a Unix socket. */
type Address = number | string;

const optionsOf = (address: Address) =>
  typeof address === "number" ? { host: "127.0.0.1", port: address } : { path: address };

/** Starts in the "down" state. */
export class Link implements AsyncDisposable {
  readonly address: Address;
  target: Address;
  readonly #sockets = new Set<Socket>();
  #server: Server | undefined;
  #state: State = "down";

  constructor(target: Address, address: Address = freePort()) {
    this.target = target;
    this.address = address;
  }

  /** While it hangs, connections stay open and carry nothing. Any other change closes them. */
  readonly set = async (state: State): Promise<void> => {
    this.#state = state;
    if (state !== "hanging") for (const socket of this.#sockets) socket.destroy();
    if (state === "down" && this.#server) {
      await once(this.#server.close(), "close");
      this.#server = undefined;
    } else if (state !== "down" && !this.#server) {
      this.#server = createServer((client) => {
        const server = connect(optionsOf(this.target));
        this.#forward(client, server);
        this.#forward(server, client);
      });
      await once(this.#server.listen(optionsOf(this.address)), "listening");
    }
  };

  #forward(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.on("data", (data) => this.#state === "up" && to.write(data));
    from.on("error", () => to.destroy());
    from.on("close", () => {
      this.#sockets.delete(from);
      if (this.#state === "up") to.end();
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.set("down");
  }
}
