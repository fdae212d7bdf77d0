// Runs each controller as its own service account, for least privilege
// (k8s.io/controller-manager/pkg/clientbuilder).

import type * as authentication from "../api/gen/authentication/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import { isAlreadyExists, isNotFound } from "../api/status.ts";
import { type KubernetesVersion, userAgentOf } from "../api/version.ts";
import { Dialer } from "./dialer.ts";
import { HttpTransport, type RestConfig } from "./http.ts";
import { serviceAccounts } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";

const TOKEN_SECONDS = 3600;
/** A token is renewed this many milliseconds before it expires. */
const RENEWAL_MARGIN = 360_000;

export async function ensureServiceAccount(
  transport: ApiTransport,
  namespace: string,
  name: string,
): Promise<void> {
  const account: core.ServiceAccount = {
    apiVersion: "v1",
    kind: "ServiceAccount",
    metadata: { name, namespace },
  };
  await transport.create({ ...serviceAccounts, namespace }, account).catch((error: unknown) => {
    if (!isAlreadyExists(error)) throw error;
  });
}

/** Requests a token, creating the service account if necessary. */
async function requestServiceAccountToken(
  transport: ApiTransport,
  namespace: string,
  name: string,
): Promise<{ value: string; until: number }> {
  const target = { group: "", version: "v1", resource: serviceAccounts.resource, namespace };
  const body = {
    apiVersion: "authentication.k8s.io/v1",
    kind: "TokenRequest",
    spec: { expirationSeconds: TOKEN_SECONDS },
  };
  const requestToken = () =>
    transport.create<authentication.TokenRequest>({ ...target, name, subresource: "token" }, body);
  const { status } = await requestToken().catch(async (error: unknown) => {
    if (!isNotFound(error)) throw error;
    await ensureServiceAccount(transport, namespace, name);
    return requestToken();
  });
  return { value: status!.token, until: Date.parse(status!.expirationTimestamp) - RENEWAL_MARGIN };
}

/**
 * Creates one transport per service account.
 * @param transport must be authorized to create service accounts and their tokens
 */
export class ServiceAccountTransports {
  readonly #config: RestConfig;
  readonly #transport: ApiTransport;
  readonly #userAgent: string;
  readonly #namespace: string;
  readonly #dialer: Dialer;
  readonly #transports = new Map<string, HttpTransport>();

  constructor(
    config: RestConfig,
    transport: ApiTransport,
    version: KubernetesVersion,
    namespace = "kube-system",
  ) {
    this.#userAgent = userAgentOf("kube-controller-manager", version);
    this.#config = config;
    this.#transport = transport;
    this.#namespace = namespace;
    this.#dialer = new Dialer(config);
  }

  forServiceAccount(name: string): ApiTransport {
    let transport = this.#transports.get(name);
    if (!transport) {
      const { server, ca, insecureSkipTlsVerify, tlsServerName } = this.#config;
      transport = new HttpTransport(
        {
          server,
          ca,
          insecureSkipTlsVerify,
          tlsServerName,
          fetchToken: () => requestServiceAccountToken(this.#transport, this.#namespace, name),
        },
        {
          userAgent: `${this.#userAgent} system:serviceaccount:${this.#namespace}:${name}`,
          dialer: this.#dialer,
        },
      );
      this.#transports.set(name, transport);
    }
    return transport;
  }

  close(): void {
    for (const transport of this.#transports.values()) transport.close();
    this.#dialer[Symbol.dispose]();
  }
}
