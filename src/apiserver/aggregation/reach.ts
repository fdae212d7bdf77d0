// The way to the API servers that stand behind Services.
import type { IncomingMessage } from "node:http";
import type { APIService } from "../../api/gen/apiregistration/v1.ts";
import { trusting } from "../../platform/crypto/trust.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";
import { type Collections, endpointOf } from "../webhooks/client.ts";
import type { Fields } from "./headers.ts";

/** The certificate by which other API servers know this one. */
export type ProxyClient = Pick<TlsClientOptions, "cert" | "key">;

/** An APIService that a Service stands behind. */
export type RemoteService = APIService & { readonly spec: { readonly service: { readonly namespace: string; readonly name: string } } };

export const isRemote = (service: APIService | undefined): service is RemoteService => service?.spec.service !== undefined;

/** Who serves a version, where that is another server. */
export function remoteServiceOf(collections: Collections, group: string, version: string): RemoteService | undefined {
  const { bucket } = collections.need("apiregistration.k8s.io", "v1", "apiservices");
  const service = bucket.get(`${version}.${group}`)?.object as APIService | undefined;
  return isRemote(service) ? service : undefined;
}

export interface Place {
  readonly origin: string;
  readonly tls: TlsClientOptions;
}

/**
 * Where one of its servers is, and how it is to be trusted.
 * @throws {Error} where there is none
 */
export async function placeOf(collections: Collections, { spec }: RemoteService, client: ProxyClient): Promise<Place> {
  const { origin, serverName } = await endpointOf(collections, spec.service);
  const ca = Buffer.from(spec.caBundle ?? "", "base64")
    .toString()
    .trim();
  const tls = { ...client, serverName, insecureSkipVerify: spec.insecureSkipTLSVerify === true };
  return { origin, tls: ca ? { ...tls, ca } : tls };
}

export interface Question {
  readonly method: string;
  /** With the query. */
  readonly path: string;
  readonly headers: Fields;
  readonly body?: AsyncIterable<Uint8Array>;
  readonly signal: AbortSignal;
}

export async function bodyOf(answer: IncomingMessage): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const part of answer) parts.push(part as Uint8Array);
  return Buffer.concat(parts);
}

/** Resolves with the head of the answer; fetch would join headers of one name. */
export function ask({ origin, tls }: Place, { method, path, headers, body, signal }: Question): Promise<IncomingMessage> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  const { hostname, port } = new URL(origin);
  const { ca, cert, key, serverName, insecureSkipVerify } = tls;
  const fields = Object.fromEntries(
    [...Map.groupBy(headers, ([name]) => name)].map(([name, all]) => [name, all.map(([, value]) => value)]),
  );
  // Loaded here, since it takes a twentieth of a start and few clusters have such servers.
  const sent = process.getBuiltinModule("node:https").request(
    {
      host: hostname.replace(/^\[|\]$/g, ""),
      port: Number(port) || 443,
      method,
      path,
      headers: fields,
      ...{ ...trusting(ca, insecureSkipVerify), cert, key, servername: serverName },
      agent: false,
      signal,
    },
    resolve,
  );
  sent.on("error", reject);
  const write = async () => {
    for await (const chunk of body ?? []) if (!sent.write(chunk)) await new Promise((go) => sent.once("drain", go).once("close", go));
    sent.end();
  };
  write().catch((error: Error) => sent.destroy(error));
  return promise;
}
