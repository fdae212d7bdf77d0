// The kubelet's client certificate. The initial certificate is requested with bootstrap credentials
// (TLS bootstrapping). Renewal requests authenticate with the current certificate.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { type KubernetesVersion, userAgentOf } from "../../api/version.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import { defaultConfig, loadKubeconfig } from "../../client/kubeconfig.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { logger } from "../../platform/log.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";
import { certificateExpiries, metrics } from "../model/metrics.ts";
import { kubeletRequest, requestCertificate } from "./request.ts";
import {
  CertificateStore,
  ROTATION_CHECK_INTERVAL,
  runRotation,
  timeAtLifetimeFraction,
  writePrivateFile,
} from "./rotation.ts";

const log = logger("kubelet");
const FIRST_RETRY = 1000;

export interface ClientCertificateOptions {
  nodeName: string;
  kubernetesVersion: KubernetesVersion;
  /** The path of the kubeconfig. It is written after bootstrapping if it does not exist. */
  kubeconfig: string;
  /**
   * The path of the kubeconfig that is used while there is no valid certificate. Empty if there is
   * none.
   */
  bootstrapKubeconfig: string;
  certDir: string;
  /** Cancels pending requests and rotation. */
  signal: AbortSignal;
  clock?: Clock;
}

const isExpired = ({ cert }: RestConfig, now: number) =>
  cert !== undefined && timeAtLifetimeFraction(1, cert) <= now;

/** Replaces the credentials of a config. */
const withPair = (
  { server, ca, insecureSkipTlsVerify, tlsServerName, proxyUrl }: RestConfig,
  pair: KeyPair,
): RestConfig => ({
  server,
  ca,
  insecureSkipTlsVerify,
  tlsServerName,
  proxyUrl,
  ...pair,
});

function kubeconfigText(
  { server, ca, insecureSkipTlsVerify, tlsServerName, proxyUrl }: RestConfig,
  pairFile: string,
): string {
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
    users: [
      { name: "default-auth", user: { "client-certificate": pairFile, "client-key": pairFile } },
    ],
    contexts: [
      { name: "default-context", context: { cluster: "default-cluster", user: "default-auth" } },
    ],
    "current-context": "default-context",
  };
  return `${JSON.stringify(config, null, 2)}\n`;
}

export class ClientCertificate {
  readonly #o: ClientCertificateOptions;
  readonly #clock: Clock;
  readonly #store: CertificateStore;
  #config!: RestConfig;

  constructor(options: ClientCertificateOptions) {
    this.#o = options;
    this.#clock = options.clock ?? realClock;
    this.#store = new CertificateStore(resolve(options.certDir, "kubelet-client-current.pem"));
  }

  /**
   * Returns the client config. Without a valid certificate, it first bootstraps one, retrying until
   * it succeeds.
   */
  async loadOrBootstrap(now = this.#clock.now()): Promise<RestConfig> {
    const { bootstrapKubeconfig } = this.#o;
    const existing = await this.#loadConfig().catch((error: unknown) => {
      if (!bootstrapKubeconfig) throw error;
      log.info("No valid client certificate found; starting TLS bootstrap", { err: error });
    });
    this.#config =
      existing && !(bootstrapKubeconfig && isExpired(existing, now))
        ? existing
        : await this.#bootstrap();
    return this.#config;
  }

  /** Returns a new certificate if rotation is due. */
  async renew(now = this.#clock.now()): Promise<KeyPair | undefined> {
    const { cert } = this.#config;
    if (cert === undefined || now < this.#store.rotationDeadline(cert)) return undefined;
    const { bootstrapKubeconfig } = this.#o;
    const needsBootstrap = bootstrapKubeconfig && isExpired(this.#config, now);
    const pair = await this.#requestCertificate(
      needsBootstrap ? await loadKubeconfig(bootstrapKubeconfig) : this.#config,
    );
    this.#config = withPair(this.#config, pair);
    return pair;
  }

  /** Rotates the certificate until the signal aborts. */
  rotate(onCertificate: (pair: KeyPair) => void): Promise<void> {
    const { signal } = this.#o;
    const waitAndRenew = async () => {
      if (this.#config.cert)
        certificateExpiries.set("client", timeAtLifetimeFraction(1, this.#config.cert));
      await this.#delay(ROTATION_CHECK_INTERVAL);
      const pair = await this.renew();
      if (pair) onCertificate(pair);
    };
    const onError = (error: Error) => {
      metrics.clientRenewErrors.inc();
      log.error("Failed to rotate the client certificate; will retry", error);
    };
    return runRotation(waitAndRenew, onError, { interval: 0, signal, clock: this.#clock });
  }

  /**
   * Loads the kubeconfig. The certificate in `certDir` replaces the kubeconfig's certificate unless
   * it is older.
   */
  async #loadConfig(): Promise<RestConfig> {
    const config = await defaultConfig(this.#o.kubeconfig || undefined);
    const stored = this.#store.load();
    const isNewer =
      stored !== undefined &&
      config.cert !== undefined &&
      timeAtLifetimeFraction(0, stored.cert) >= timeAtLifetimeFraction(0, config.cert);
    return isNewer ? withPair(config, stored) : config;
  }

  async #bootstrap(): Promise<RestConfig> {
    const { bootstrapKubeconfig, kubeconfig } = this.#o;
    for (let retries = 0; ; retries++) {
      // Reloaded for each attempt, because the token may have been replaced.
      const config = await loadKubeconfig(bootstrapKubeconfig);
      const pair = await this.#requestCertificate(config).catch((error: unknown) =>
        log.error("Failed to obtain a client certificate by TLS bootstrap; will retry", error, {
          server: config.server,
        }),
      );
      if (pair) {
        if (!existsSync(kubeconfig))
          writePrivateFile(kubeconfig, kubeconfigText(config, this.#store.path));
        return withPair(config, pair);
      }
      await this.#delay(
        backoffDelay({ initial: FIRST_RETRY, max: ROTATION_CHECK_INTERVAL }, retries),
      );
    }
  }

  /** Rejects when the signal aborts. */
  async #delay(ms: number): Promise<void> {
    await wait(this.#clock, ms, this.#o.signal);
    this.#o.signal?.throwIfAborted();
  }

  async #requestCertificate(credentials: RestConfig): Promise<KeyPair> {
    const transport = new HttpTransport(credentials, {
      userAgent: userAgentOf("kubelet", this.#o.kubernetesVersion),
    });
    const pair = await requestCertificate(
      transport,
      kubeletRequest(this.#o.nodeName),
      this.#o.signal,
    ).finally(() => transport.close());
    const until = new Date(timeAtLifetimeFraction(1, pair.cert)).toISOString();
    this.#store.save(pair);
    log.info("Obtained a new client certificate", { until });
    return pair;
  }
}
