// Certificate rotation by CSR (client-go's util/certificate), for the kubelet and for the other
// components of a joined node.
import { X509Certificate } from "node:crypto";
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { certificatesIn, type KeyPair } from "../../platform/crypto/certificate.ts";
import { readText, writeDurable } from "../../platform/files.ts";
import { type PollOptions, pollUntil } from "../../platform/time/wait.ts";

/**
 * Milliseconds between deadline checks. A single timer would not advance while the machine is
 * suspended.
 */
export const ROTATION_CHECK_INTERVAL = 30_000;

/** Returns the time at a fraction of a certificate's lifetime, in milliseconds since the epoch. */
export function timeAtLifetimeFraction(fraction: number, cert: string): number {
  const { validFromDate: from, validToDate: to } = new X509Certificate(cert);
  return from.getTime() + fraction * (to.getTime() - from.getTime());
}

export function writePrivateFile(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true });
  writeDurable(file, text, 0o600);
}

/** A certificate and its key in one file, so that they are replaced atomically. */
export class CertificateStore {
  readonly path: string;
  /**
   * The fraction of the lifetime at which to rotate. Jitter spreads out nodes that joined together.
   */
  readonly #fraction = 0.7 + 0.2 * Math.random();

  constructor(path: string) {
    this.path = path;
  }

  load(): KeyPair | undefined {
    const pem = readText(this.path);
    return pem === undefined ? undefined : { cert: certificatesIn(pem).join("\n"), key: pem };
  }

  save({ cert, key }: KeyPair): void {
    writePrivateFile(this.path, cert + key);
  }

  rotationDeadline(cert: string): number {
    return timeAtLifetimeFraction(this.#fraction, cert);
  }
}

/**
 * Calls `renew` at once and after each interval, until the signal aborts. Errors that follow the
 * abort are dropped.
 */
export async function runRotation(
  renew: () => Promise<void>,
  onError: (error: Error) => void | Promise<void>,
  options: PollOptions,
): Promise<void> {
  if (!options.signal?.aborted)
    await pollUntil(
      () => renew().catch((error) => (options.signal?.aborted ? undefined : onError(error))),
      options,
    );
}
