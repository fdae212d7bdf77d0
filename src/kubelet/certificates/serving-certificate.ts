// Requests the kubelet's serving certificate (serverTLSBootstrap). These CSRs are not approved automatically, because
// the API server cannot verify the node's addresses.

import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { ApiTransport } from "../../client/transport.ts";
import { certificatesIn, type KeyPair } from "../../platform/crypto/certificate.ts";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { certificateExpiries, metrics } from "../model/metrics.ts";
import { kubeletRequest, requestCertificate } from "./request.ts";
import { lifetimePoint, PERIOD, rotationFraction, writePrivate } from "./rotation.ts";

const log = logger("kubelet");

export interface ServingCertificateOptions {
  transport: ApiTransport;
  nodeName: string;
  /** The node's host names and IP addresses. */
  hosts: readonly string[];
  certDir: string;
  use(pair: KeyPair): Promise<void>;
  /** Cancels pending requests and rotation. */
  signal: AbortSignal;
}

function coversHosts(cert: string, hosts: readonly string[]): boolean {
  const read = new X509Certificate(cert);
  return hosts.every((host) => (isIP(host) ? read.checkIP(host) : read.checkHost(host)) !== undefined);
}

export class ServingCertificate {
  readonly #o: ServingCertificateOptions;
  /** The file with both the certificate and the key, so that they are replaced atomically. */
  readonly #file: string;
  readonly #due = rotationFraction();
  #cert: string | undefined;

  constructor(options: ServingCertificateOptions) {
    this.#o = options;
    this.#file = resolve(options.certDir, "kubelet-server-current.pem");
  }

  /** Loads the stored certificate, and requests a new one if rotation is due or the addresses changed. */
  async renew(now = Date.now()): Promise<void> {
    const { transport, nodeName, hosts, signal } = this.#o;
    if (this.#cert === undefined) await this.#loadStored();
    if (this.#cert !== undefined && now < lifetimePoint(this.#due, this.#cert) && coversHosts(this.#cert, hosts)) return;
    const pair = await requestCertificate(transport, kubeletRequest(nodeName, hosts), signal);
    await this.#use(pair);
    writePrivate(this.#file, pair.cert + pair.key);
    log.info("Obtained a new serving certificate", { until: new Date(lifetimePoint(1, pair.cert)).toISOString() });
  }

  /** Rotates the certificate until the signal aborts. */
  async rotate(): Promise<void> {
    const { signal } = this.#o;
    for (let wait = 0; !signal.aborted; wait = PERIOD) {
      try {
        await delay(wait, undefined, { signal });
        await this.renew();
      } catch (error) {
        if (signal.aborted) return;
        metrics.serverRenewErrors.inc();
        log.error("Failed to obtain a serving certificate; will retry", error);
      }
    }
  }

  async #loadStored(): Promise<void> {
    const both = readText(this.#file);
    if (both === undefined) return;
    await this.#use({ cert: certificatesIn(both).join("\n"), key: both }).catch((error: unknown) =>
      log.warn("Failed to load the stored serving certificate", { file: this.#file, err: error }),
    );
  }

  async #use(pair: KeyPair): Promise<void> {
    await this.#o.use(pair);
    this.#cert = pair.cert;
    certificateExpiries.set("server", lifetimePoint(1, pair.cert));
  }
}
