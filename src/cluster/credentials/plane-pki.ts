// The keys and certificates that a control plane needs, wherever they are stored.
import type { KeyPair, RotatingKeyPair } from "../../platform/crypto/certificate.ts";

/**
 * The common name of the front proxy client certificate, which the API server presents to extension
 * API servers.
 */
export const PROXY_NAME = "front-proxy-client";

export interface PlanePki {
  ca: KeyPair;
  /** PEM of the CAs that are accepted; by default `ca`. */
  caBundle?: string;
  /** The key pair that signs and verifies service account tokens, as PEM. */
  serviceAccountKeys: { privateKey: string; publicKey: string };
  /** The serving certificate. Absent for an in-process API server. */
  serving?: RotatingKeyPair;
  /** The client certificate for kubelets. Absent if the cluster has no real kubelets. */
  kubeletClient?: RotatingKeyPair;
  /** For extension API servers. `ca` is a certificate in PEM. */
  frontProxy?: { ca: string; client: RotatingKeyPair };
}
