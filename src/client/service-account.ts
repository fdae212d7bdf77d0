// A program's parts, each as a service account of its own with no more rights than
// it needs (k8s.io/controller-manager/pkg/clientbuilder).

import type * as authentication from "../api/gen/authentication/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import { isAlreadyExists, isNotFound } from "../api/status.ts";
import { userAgentOf } from "../api/version.ts";
import { HttpTransport, type RestConfig } from "./http.ts";
import { serviceAccounts } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";

const SECONDS = 3600;
/** A token is replaced this many milliseconds before it ends. */
const EARLY = 360_000;

/** Asks for a token, and makes the account where there is none yet. */
async function tokenOf(transport: ApiTransport, namespace: string, name: string): Promise<{ value: string; until: number }> {
  const target = { group: "", version: "v1", resource: serviceAccounts.resource, namespace };
  const body = { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec: { expirationSeconds: SECONDS } };
  const ask = () => transport.create<authentication.TokenRequest>({ ...target, name, subresource: "token" }, body);
  const { status } = await ask().catch(async (error: unknown) => {
    if (!isNotFound(error)) throw error;
    const account: core.ServiceAccount = { apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace } };
    await transport.create(target, account).catch((e: unknown) => {
      if (!isAlreadyExists(e)) throw e;
    });
    return ask();
  });
  return { value: status!.token, until: Date.parse(status!.expirationTimestamp) - EARLY };
}

/**
 * Transports to one apiserver, each as another account of a namespace.
 * @param transport of a user who may ask for their tokens, and make the accounts
 */
export class AccountTransports {
  readonly #config: RestConfig;
  readonly #transport: ApiTransport;
  readonly #namespace: string;
  readonly #made = new Map<string, HttpTransport>();

  constructor(config: RestConfig, transport: ApiTransport, namespace = "kube-system") {
    this.#config = config;
    this.#transport = transport;
    this.#namespace = namespace;
  }

  of(name: string): ApiTransport {
    let transport = this.#made.get(name);
    if (!transport) {
      const { server, ca, insecureSkipTlsVerify, tlsServerName, proxyUrl } = this.#config;
      transport = new HttpTransport(
        { server, ca, insecureSkipTlsVerify, tlsServerName, proxyUrl, tokenOf: () => tokenOf(this.#transport, this.#namespace, name) },
        { userAgent: `${userAgentOf("kube-controller-manager")} system:serviceaccount:${this.#namespace}:${name}` },
      );
      this.#made.set(name, transport);
    }
    return transport;
  }

  close(): void {
    for (const transport of this.#made.values()) transport.close();
  }
}
