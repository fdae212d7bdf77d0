// Rotation deadlines and storage for the kubelet's client and serving certificates.
import { X509Certificate } from "node:crypto";
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { writeDurable } from "../../platform/files.ts";

/** Milliseconds between deadline checks. A single timer would not advance while the machine is suspended. */
export const PERIOD = 30_000;

/** Returns the time at a fraction of a certificate's lifetime, in milliseconds since the epoch. */
export function lifetimePoint(part: number, cert: string): number {
  const { validFromDate: from, validToDate: to } = new X509Certificate(cert);
  return from.getTime() + part * (to.getTime() - from.getTime());
}

/** The fraction of the lifetime at which to rotate. Jitter spreads out nodes that joined together. */
export const rotationFraction = (): number => 0.7 + 0.2 * Math.random();

export function writePrivate(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeDurable(file, text, 0o600);
}
