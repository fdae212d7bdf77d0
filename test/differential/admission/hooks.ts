// A server for one API server's webhooks and aggregated APIs. It records what it receives.
import type { KeyPair } from "../../../src/cluster/credentials/pki.ts";

// biome-ignore lint/suspicious/noExplicitAny: any object of the API.
export type Body = any;

/** Makes the body of a reply, or the whole reply. */
export type Handler = (body: Body, request: Request) => unknown;

export interface Call {
  readonly hook: string;
  readonly body: unknown;
}

export class HookServer implements AsyncDisposable {
  readonly ca: string;
  readonly #server: Bun.Server<undefined>;
  readonly #handlers = new Map<string, Handler>();
  #calls: Call[] = [];

  constructor(ca: string, tls: KeyPair) {
    this.ca = ca;
    this.#server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      idleTimeout: 0,
      tls,
      fetch: (request) => this.#serve(request),
    });
  }

  get port(): number {
    return this.#server.port!;
  }

  /** Serves the paths below `/NAME`, and returns a clientConfig for it. */
  add(name: string, handler: Handler): { url: string; caBundle: string } {
    this.#handlers.set(name, handler);
    return { url: `https://127.0.0.1:${this.port}/${name}`, caBundle: btoa(this.ca) };
  }

  /** The reviews since the last call, except those for the name "unrecorded". */
  takeCalls(): Call[] {
    const calls = this.#calls;
    this.#calls = [];
    return calls;
  }

  async #serve(request: Request): Promise<Response> {
    const hook = new URL(request.url).pathname.split("/")[1]!;
    const handler = this.#handlers.get(hook);
    if (!handler) return new Response("not found", { status: 404 });
    const text = await request.text();
    const body = text ? JSON.parse(text) : undefined;
    if (hook !== "unrecorded" && body?.kind?.endsWith("Review"))
      this.#calls.push({ hook, body: JSON.parse(text) });
    const reply = await handler(body, request);
    return reply instanceof Response ? reply : Response.json(reply);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.stop(true);
  }
}

/** An admission webhook. By default it allows the request. */
export const admitting =
  (responseTo: (request: Body) => object = () => ({})): Handler =>
  ({ apiVersion, kind, request }) => ({
    apiVersion,
    kind,
    response: { uid: request.uid, allowed: true, ...responseTo(request) },
  });

export const patchResponse = (...operations: object[]): object => ({
  patchType: "JSONPatch",
  patch: btoa(JSON.stringify(operations)),
});
