// Serves the webhooks of a pod's operators over HTTPS.
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { KubeObject } from "../../api/object.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import type { Client } from "../client.ts";
import { answerWebhook, type Installation } from "../installation.ts";
import { CallsInFlight } from "./calls-in-flight.ts";
import { CertificateKeeper } from "./certificate-keeper.ts";
import type { Operator } from "./definition.ts";
import { CERTIFICATE_DIRECTORY, WEBHOOK_PORT } from "./layout.ts";

/** A conversion gets all the objects of a list in one request. */
const MAX_BODY_BYTES = 128 * 2 ** 20;

/**
 * In milliseconds. The API server keeps an idle connection for 90 s, and does not repeat a call that
 * meets a closing one.
 */
const KEEP_ALIVE_TIMEOUT = 120_000;

async function bodyOf(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request) {
    size += chunk.length;
    if (size > MAX_BODY_BYTES) throw new Error("the request is too large");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

class WebhookServer {
  readonly operators = new Set<object>();
  readonly keeper: CertificateKeeper;
  readonly #installation: Installation;
  readonly #calls = new CallsInFlight();
  #listening: { server: Server; cert: string } | undefined;

  constructor(client: Client, installation: Installation) {
    this.#installation = installation;
    this.keeper = new CertificateKeeper(client, {
      ...installation,
      directory: installation.hasMountedCertificate ? CERTIFICATE_DIRECTORY : undefined,
      serve: (pair) => this.#serve(pair),
    });
  }

  async close(): Promise<void> {
    await this.keeper[Symbol.asyncDispose]();
    await this.#calls.end();
    this.#listening?.server.close();
    this.#listening?.server.closeAllConnections();
  }

  /** Not every runtime can change a listening server's certificate. Open requests are finished. */
  async #serve({ cert, key }: KeyPair): Promise<void> {
    if (this.#listening?.cert === cert) return;
    const server = createServer({ cert, key }, (...exchange) => void this.#answer(...exchange));
    server.keepAliveTimeout = KEEP_ALIVE_TIMEOUT;
    this.#listening?.server.close();
    this.#listening = undefined;
    await once(server.listen(WEBHOOK_PORT), "listening");
    this.#listening = { server, cert };
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.#calls.add(response);
    try {
      const path = request.url!.split("?")[0]!;
      const answer = await answerWebhook(this.#installation, path, await bodyOf(request));
      response.writeHead(200, { "content-type": "application/json" }).end(answer);
    } catch (error) {
      response.writeHead(400, { "content-type": "text/plain" }).end(`${error}\n`);
    }
  }
}

const servers = new Map<Installation, WebhookServer>();

/** The port stays open until its last operator is disposed. */
export function serveWebhooks(
  client: Client,
  installation: Installation,
  operator: Operator<KubeObject>,
): AsyncDisposable & { problem(): string | undefined } {
  const server = servers.getOrInsertComputed(
    installation,
    () => new WebhookServer(client, installation),
  );
  const member = {
    problem: () => server.keeper.problem,
    async [Symbol.asyncDispose]() {
      server.operators.delete(member);
      if (server.operators.size > 0) return;
      servers.delete(installation);
      await server.close();
    },
  };
  server.operators.add(member);
  server.keeper.add(operator);
  return member;
}
