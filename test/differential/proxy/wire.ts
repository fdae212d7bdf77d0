// A small reader of HTTP/1.1 messages that shares no code with kubun's. All text is Latin-1.
import type { Socket } from "node:net";
import type { Header } from "./generate.ts";

export interface Head {
  line: string;
  headers: Header[];
}

export const headerValue = (headers: readonly Header[], name: string): string | undefined =>
  headers
    .filter(([other]) => other.toLowerCase() === name)
    .map(([, value]) => value)
    .join(name === "cookie" ? "; " : ", ") ||
  (headers.some(([other]) => other.toLowerCase() === name) ? "" : undefined);

export const serialize = (line: string, headers: readonly Header[]): string =>
  `${[line, ...headers.map(([name, value]) => `${name}: ${value}`)].join("\r\n")}\r\n\r\n`;

export class Reader {
  #text = "";
  #isClosed = false;
  #isReset = false;
  #wake = () => {};

  constructor(socket: Socket) {
    const close = () => {
      this.#isClosed = true;
      this.#wake();
    };
    socket.on("end", close).on("close", close);
    socket.on("error", () => {
      this.#isReset = !this.#isClosed;
      close();
    });
    socket.on("data", (chunk: Buffer) => {
      this.#text += chunk.toString("latin1");
      this.#wake();
    });
  }

  /**
   * Takes the text up to the offset that `end` returns once it is not negative. Returns undefined
   * if the connection closes first.
   */
  async #take(end: (text: string) => number): Promise<string | undefined> {
    while (end(this.#text) < 0) {
      if (this.#isClosed) return undefined;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    const taken = this.#text.slice(0, end(this.#text));
    this.#text = this.#text.slice(taken.length);
    return taken;
  }

  bytes(count: number): Promise<string | undefined> {
    return this.#take((text) => (text.length < count ? -1 : count));
  }

  async #until(mark: string): Promise<string | undefined> {
    return (
      await this.#take((text) => (text.includes(mark) ? text.indexOf(mark) + mark.length : -1))
    )?.slice(0, -mark.length);
  }

  async head(): Promise<Head | undefined> {
    const [line, ...lines] = (await this.#until("\r\n\r\n"))?.split("\r\n") ?? [];
    const header = (text: string): Header => [
      text.split(":", 1)[0]!,
      text.slice(text.indexOf(":") + 1).replace(/^[ \t]+|[ \t]+$/g, ""),
    ];
    return line === undefined ? undefined : { line, headers: lines.map(header) };
  }

  /**
   * Returns undefined for an incomplete body. @param untilClose without framing, it ends with the
   * connection
   */
  async body({ headers }: Head, untilClose: boolean): Promise<string | undefined> {
    if (headerValue(headers, "transfer-encoding") !== undefined) return this.#chunks();
    const length = headerValue(headers, "content-length");
    if (length !== undefined || !untilClose) return this.bytes(Number(length ?? 0));
    // A proxy that refuses a request leaves its body unread, so a reset can follow the proxy's own
    // complete response.
    const isRelayed = headerValue(headers, "x-backend") !== undefined;
    return this.#take((text) =>
      this.#isClosed && !(isRelayed && this.#isReset) ? text.length : -1,
    );
  }

  async #chunks(): Promise<string | undefined> {
    let body = "";
    for (;;) {
      const size = Number.parseInt((await this.#until("\r\n")) ?? "", 16);
      if (size === 0) break;
      const part = size > 0 ? await this.bytes(size + 2) : undefined;
      if (part === undefined) return undefined;
      body += part.slice(0, -2);
    }
    let trailer = await this.#until("\r\n");
    while (trailer) trailer = await this.#until("\r\n");
    return trailer === undefined ? undefined : body;
  }
}
