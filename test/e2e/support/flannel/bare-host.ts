// A host of the udp backend that the test itself is: it sees the datagrams as
// they come off the wire, and sends any.
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { ReadableStream } from "node:stream/web";
import type { LabHost } from "./hosts.ts";

export interface Datagram {
  from: string;
  port: number;
  data: Buffer;
}

export class BareHost implements AsyncDisposable {
  readonly #child: Bun.Subprocess<"pipe", "pipe", "inherit">;
  readonly #lines: AsyncIterator<string>;

  private constructor(child: Bun.Subprocess<"pipe", "pipe", "inherit">) {
    this.#child = child;
    this.#lines = createInterface({
      input: Readable.fromWeb(child.stdout as unknown as ReadableStream),
    })[Symbol.asyncIterator]();
  }

  static async listen(host: LabHost, port: number): Promise<BareHost> {
    const program = [
      process.execPath,
      join(import.meta.dirname, "datagrams.ts"),
      host.address,
      String(port),
    ];
    const child = Bun.spawn(host.lab.machine.inside(host.inside(program)), {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "inherit",
    });
    const bare = new BareHost(child);
    await bare.#lines.next();
    return bare;
  }

  /** The next datagram; waits for it. */
  async receive(): Promise<Datagram> {
    const { value } = await this.#lines.next();
    const [from, port, hex] = String(value).split(" ");
    return { from: from!, port: Number(port), data: Buffer.from(hex!, "hex") };
  }

  async send({ from: to, port, data }: Datagram): Promise<void> {
    this.#child.stdin.write(`${to} ${port} ${data.toString("hex")}\n`);
    await this.#child.stdin.flush();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#child.stdin.end();
    await this.#child.exited;
  }
}

/** The Internet checksum (RFC 1071), which is 0 over bytes that hold their own. */
export function checksum(...parts: readonly Buffer[]): number {
  const bytes = Buffer.concat(parts);
  let sum = 0;
  for (let i = 0; i < bytes.length; i += 2) sum += (bytes[i]! << 8) | (bytes[i + 1] ?? 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
