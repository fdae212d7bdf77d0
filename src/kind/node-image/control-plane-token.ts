import { hkdfSync } from "node:crypto";

/**
 * The token with which further control plane nodes join. kind's own token is public, so it must not
 * open the cluster's keys. This one is derived from the CA's key, which kind copies to exactly
 * those nodes.
 */
export function controlPlaneToken(caKey: string): { id: string; secret: string; key: string } {
  const derive = (purpose: string, bytes: number): string =>
    Buffer.from(
      hkdfSync("sha256", caKey, "", `kubun control plane token ${purpose}`, bytes),
    ).toString("hex");
  return { id: derive("id", 3), secret: derive("secret", 8), key: derive("key", 32) };
}
