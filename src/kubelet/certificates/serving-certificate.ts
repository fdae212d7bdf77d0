// Requests the kubelet's serving certificate (serverTLSBootstrap). These CSRs are not approved
// automatically, because the API server cannot verify the node's addresses.

import { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import type { ApiTransport } from "../../client/transport.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { isIP } from "../../platform/ip-version.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { certificateExpiries, metrics } from "../model/metrics.ts";
import { kubeletRequest, requestCertificate } from "./request.ts";
import {
  CertificateStore,
  ROTATION_CHECK_INTERVAL,
  runRotation,
  timeAtLifetimeFraction,
} from "./rotation.ts";

const log = logger("kubelet");

export interface ServingCertificateOptions {
  transport: ApiTransport;
  nodeName: string;
  /** Returns the node's host names and IP addresses, or none while a cloud provider has yet to set them. */
  hosts(): readonly string[];
  certDir: string;
  onCertificate(pair: KeyPair): Promise<void>;
  /** Cancels pending requests and rotation. */
  signal: AbortSignal;
  clock?: Clock;
}

function coversHosts(cert: string, hosts: readonly string[]): boolean {
  const certificate = new X509Certificate(cert);
  return hosts.every(
    (host) => (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined,
  );
}

export class ServingCertificate {
  readonly #o: ServingCertificateOptions;
  readonly #store: CertificateStore;
  #cert: string | undefined;

  constructor(options: ServingCertificateOptions) {
    this.#o = options;
    this.#store = new CertificateStore(resolve(options.certDir, "kubelet-server-current.pem"));
  }

  /**
   * Loads the stored certificate, and requests a new one if rotation is due or the addresses
   * changed.
   */
  async renew(now = (this.#o.clock ?? realClock).now()): Promise<void> {
    const { transport, nodeName, signal } = this.#o;
    if (this.#cert === undefined) await this.#loadStored();
    const hosts = this.#o.hosts();
    if (hosts.length === 0) return;
    if (
      this.#cert !== undefined &&
      now < this.#store.rotationDeadline(this.#cert) &&
      coversHosts(this.#cert, hosts)
    )
      return;
    const pair = await requestCertificate(transport, kubeletRequest(nodeName, hosts), signal);
    await this.#install(pair);
    this.#store.save(pair);
    log.info("Obtained a new serving certificate", {
      until: new Date(timeAtLifetimeFraction(1, pair.cert)).toISOString(),
    });
  }

  /** Rotates the certificate until the signal aborts. */
  rotate(): Promise<void> {
    const onError = (error: Error) => {
      metrics.serverRenewErrors.inc();
      log.error("Failed to obtain a serving certificate; will retry", error);
    };
    return runRotation(() => this.renew(), onError, {
      interval: ROTATION_CHECK_INTERVAL,
      signal: this.#o.signal,
      clock: this.#o.clock,
    });
  }

  async #loadStored(): Promise<void> {
    const stored = this.#store.load();
    if (!stored) return;
    await this.#install(stored).catch((error: unknown) =>
      log.warn("Failed to load the stored serving certificate", {
        file: this.#store.path,
        err: error,
      }),
    );
  }

  async #install(pair: KeyPair): Promise<void> {
    await this.#o.onCertificate(pair);
    this.#cert = pair.cert;
    certificateExpiries.set("server", timeAtLifetimeFraction(1, pair.cert));
  }
}
