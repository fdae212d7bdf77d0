// The certificate of the kubelet's own API, asked of the cluster (serverTLSBootstrap). Nothing
// approves such requests by itself: the apiserver can't know that the addresses are the node's.

import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { ApiTransport } from "../../client/transport.ts";
import { certificatesIn, type KeyPair } from "../../platform/crypto/certificate.ts";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { certificateExpiries, metrics } from "../model/metrics.ts";
import { after, duePart, PERIOD, writePrivate } from "./keeping.ts";
import { kubeletRequest, requestCertificate } from "./request.ts";

const log = logger("kubelet");

export interface ServingCertificateOptions {
  transport: ApiTransport;
  nodeName: string;
  /** The names and addresses that the node tells. */
  hosts: readonly string[];
  certDir: string;
  use(pair: KeyPair): Promise<void>;
  /** Ends all waiting. */
  signal: AbortSignal;
}

function isFor(cert: string, hosts: readonly string[]): boolean {
  const read = new X509Certificate(cert);
  return hosts.every((host) => (isIP(host) ? read.checkIP(host) : read.checkHost(host)) !== undefined);
}

export class ServingCertificate {
  readonly #o: ServingCertificateOptions;
  /** Certificate and key in one, so that they change together. */
  readonly #file: string;
  readonly #due = duePart();
  #cert: string | undefined;

  constructor(options: ServingCertificateOptions) {
    this.#o = options;
    this.#file = resolve(options.certDir, "kubelet-server-current.pem");
  }

  /** Uses the one of the last start, and asks for another where that is old or for other addresses. */
  async renew(now = Date.now()): Promise<void> {
    const { transport, nodeName, hosts, signal } = this.#o;
    if (this.#cert === undefined) await this.#useKept();
    if (this.#cert !== undefined && now < after(this.#due, this.#cert) && isFor(this.#cert, hosts)) return;
    const pair = await requestCertificate(transport, kubeletRequest(nodeName, hosts), signal);
    await this.#use(pair);
    writePrivate(this.#file, pair.cert + pair.key);
    log.info("Obtained a new serving certificate", { until: new Date(after(1, pair.cert)).toISOString() });
  }

  /** Renews it whenever that is due, until the signal. */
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

  async #useKept(): Promise<void> {
    const both = readText(this.#file);
    if (both === undefined) return;
    await this.#use({ cert: certificatesIn(both).join("\n"), key: both }).catch((error: unknown) =>
      log.warn("Failed to load the stored serving certificate", { file: this.#file, err: error }),
    );
  }

  async #use(pair: KeyPair): Promise<void> {
    await this.#o.use(pair);
    this.#cert = pair.cert;
    certificateExpiries.set("server", after(1, pair.cert));
  }
}
