// The Kubernetes API server. Start with server.ts, then follow a request through app.ts,
// verbs/api.ts, registry/ and storage/.
import { addressCount, formatNetwork, parseNetwork } from "../api/rules/ip.ts";
import { createPublicKey } from "../platform/crypto/x509/keys.ts";

export { admissionPlugins } from "./admission/mod.ts";
export { proxiedHeaders } from "./aggregation/trust.ts";
export { parseTokenFile } from "./auth/tokens/file.ts";
export type { ClusterHealth, ComponentHealth, Explainers } from "./model/explainers.ts";
export type { ApiServerOptions } from "./options.ts";
export { ApiServer } from "./server.ts";

/** Validates the Service CIDRs, at most one per IP family. Returns the error message, if any. */
export function validateServiceCidrs(text: string): string | undefined {
  try {
    const networks = text.split(",").map(parseNetwork);
    if (networks.length > 2) return "at most two CIDRs are allowed, one per IP family";
    if (networks.length === 2 && networks[0]!.family === networks[1]!.family)
      return "the two CIDRs must be of different IP families";
    const small = networks.find((n) => addressCount(n) < 8n);
    return small && `${formatNetwork(small)} has fewer than 8 addresses`;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Derives the public key from a private key. Both are in PEM. */
export const publicKeyOf = (privatePem: string): string =>
  String(createPublicKey(privatePem).export({ type: "spki", format: "pem" }));
