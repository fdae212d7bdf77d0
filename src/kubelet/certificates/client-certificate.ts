// The certificate by which the apiserver knows a kubelet: the first one is asked for with other
// credentials (TLS bootstrapping), and each further one with the one before.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { userAgentOf } from "../../api/version.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { defaultConfig, loadKubeconfig } from "../../client/kubeconfig.ts";
import { backoffDelay } from "../../platform/backoff.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { certificateExpiries, metrics } from "../model/metrics.ts";
import { after, duePart, PERIOD, writePrivate } from "./keeping.ts";
import { kubeletRequest, requestCertificate } from "./request.ts";

const log = logger("kubelet");
const FIRST_RETRY = 1000;

export interface ClientCertificateOptions {
  nodeName: string;
  /** Written after bootstrapping, if it is not there. */
  kubeconfig: string;
  /** Used while there is no certificate that holds; "" for none. */
  bootstrapKubeconfig: string;
  certDir: string;
  /** Ends all waiting. */
  signal: AbortSignal;
}

const hasEnded = ({ cert }: RestConfig, now: number) => cert !== undefined && after(1, cert) <= now;

/** The same cluster, without the credentials of before. */
const withPair = ({ server, ca, insecureSkipTlsVerify, tlsServerName, proxyUrl }: RestConfig, pair: KeyPair): RestConfig => ({
  ...{ server, ca, insecureSkipTlsVerify, tlsServerName, proxyUrl },
  ...pair,
});

function kubeconfigText({ server, ca, insecureSkipTlsVerify, tlsServerName, proxyUrl }: RestConfig, pairFile: string): string {
  const cluster = {
    server,
    "certificate-authority-data": ca && Buffer.from(ca).toString("base64"),
    "insecure-skip-tls-verify": insecureSkipTlsVerify,
    "tls-server-name": tlsServerName,
    "proxy-url": proxyUrl,
  };
  const config = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "default-cluster", cluster }],
    users: [{ name: "default-auth", user: { "client-certificate": pairFile, "client-key": pairFile } }],
    contexts: [{ name: "default-context", context: { cluster: "default-cluster", user: "default-auth" } }],
    "current-context": "default-context",
  };
  return `${JSON.stringify(config, null, 2)}\n`;
}

export class ClientCertificate {
  readonly #o: ClientCertificateOptions;
  /** Certificate and key in one, so that they change together. */
  readonly #file: string;
  readonly #due = duePart();
  #config!: RestConfig;

  constructor(options: ClientCertificateOptions) {
    this.#o = options;
    this.#file = resolve(options.certDir, "kubelet-client-current.pem");
  }

  /** How to reach the apiserver. Without a certificate that holds, it asks for one until it has one. */
  async open(now = Date.now()): Promise<RestConfig> {
    const { bootstrapKubeconfig } = this.#o;
    const known = await this.#known().catch((error: unknown) => {
      if (!bootstrapKubeconfig) throw error;
      log.info("No valid client certificate found; starting TLS bootstrap", { err: error });
    });
    this.#config = known && !(bootstrapKubeconfig && hasEnded(known, now)) ? known : await this.#bootstrap();
    return this.#config;
  }

  /** Returns the next certificate, if it was time for one. */
  async renew(now = Date.now()): Promise<KeyPair | undefined> {
    const { cert } = this.#config;
    if (cert === undefined || now < after(this.#due, cert)) return undefined;
    const { bootstrapKubeconfig } = this.#o;
    const isTooLate = bootstrapKubeconfig && hasEnded(this.#config, now);
    const pair = await this.#ask(isTooLate ? await loadKubeconfig(bootstrapKubeconfig) : this.#config);
    this.#config = withPair(this.#config, pair);
    return pair;
  }

  /** Renews it whenever that is due, until the signal. */
  async rotate(use: (pair: KeyPair) => void): Promise<void> {
    const { signal } = this.#o;
    while (!signal.aborted) {
      try {
        if (this.#config.cert) certificateExpiries.set("client", after(1, this.#config.cert));
        await delay(PERIOD, undefined, { signal });
        const pair = await this.renew();
        if (pair) use(pair);
      } catch (error) {
        if (signal.aborted) return;
        metrics.clientRenewErrors.inc();
        log.error("Failed to rotate the client certificate; will retry", error);
      }
    }
  }

  /** The kubeconfig, with the certificate that was asked for last unless its own is newer. */
  async #known(): Promise<RestConfig> {
    const config = await defaultConfig(this.#o.kubeconfig || undefined);
    const both = readText(this.#file);
    const isNewer = both !== undefined && config.cert !== undefined && after(0, both) >= after(0, config.cert);
    return isNewer ? withPair(config, { cert: both, key: both }) : config;
  }

  async #bootstrap(): Promise<RestConfig> {
    const { bootstrapKubeconfig, kubeconfig, signal } = this.#o;
    for (let retries = 0; ; retries++) {
      // Each time, since somebody may have put a new token there.
      const config = await loadKubeconfig(bootstrapKubeconfig);
      const pair = await this.#ask(config).catch((error: unknown) =>
        log.error("Failed to obtain a client certificate by TLS bootstrap; will retry", error),
      );
      if (pair) {
        if (!existsSync(kubeconfig)) writePrivate(kubeconfig, kubeconfigText(config, this.#file));
        return withPair(config, pair);
      }
      await delay(backoffDelay({ initial: FIRST_RETRY, max: PERIOD }, retries), undefined, { signal });
    }
  }

  async #ask(as: RestConfig): Promise<KeyPair> {
    const transport = new HttpTransport(as, { userAgent: userAgentOf("kubelet") });
    const pair = await requestCertificate(transport, kubeletRequest(this.#o.nodeName), this.#o.signal).finally(() => transport.close());
    const until = new Date(after(1, pair.cert)).toISOString();
    writePrivate(this.#file, pair.cert + pair.key);
    log.info("Obtained a new client certificate", { until });
    return pair;
  }
}
