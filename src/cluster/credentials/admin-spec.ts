// The administrator's identity. Every command loads this file, so it imports no code.

import type { LeafSpec } from "./pki.ts";

export const ADMIN_GROUP = "system:masters";

/**
 * The admin certificate. It has an RSA key, as in kubeadm, because fabric8 6 cannot load an EC key
 * without BouncyCastle.
 */
export const adminSpec: LeafSpec = {
  name: "admin",
  commonName: "kubernetes-admin",
  organizations: [ADMIN_GROUP],
  rsa: true,
};
