// The way to the API servers that stand behind Services.
import type { APIService } from "../../api/gen/apiregistration/v1.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";
import { type Collections, endpointOf } from "../webhooks/client.ts";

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
