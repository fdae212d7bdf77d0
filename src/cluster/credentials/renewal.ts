// Renews the certificates that a process uses, and hands them to its servers and clients.

import { isValidKeyPair } from "../../platform/crypto/key-pair.ts";
import { logger } from "../../platform/log.ts";
import { expiryOf, type KeyPair, type LeafSpec, type Pki, RENEW_BEFORE } from "./pki.ts";

const log = logger("kubun");

/**
 * Milliseconds between expiry checks. A single long timer would fire too late after a clock change
 * or a system suspend.
 */
const INTERVAL = 2000;

type Consumer = (pair: KeyPair) => unknown;

/** A certificate and its key, which are replaced before they expire. */
export class Certificate {
  /** The path of the certificate's file. */
  readonly path: string;
  readonly #load: () => KeyPair;
  readonly #consumers: Consumer[] = [];
  /** Consumers that have yet to accept the current pair. */
  #outdated = new Set<Consumer>();
  #current: KeyPair;
  #expiry: number;
  #isInvalid = false;
  #failure: string | undefined;

  constructor(path: string, load: () => KeyPair) {
    this.path = path;
    this.#load = load;
    this.#current = load();
    this.#expiry = expiryOf(this.#current.cert);
  }

  get current(): KeyPair {
    return this.#current;
  }

  /** Milliseconds since the epoch. */
  get expiry(): number {
    return this.#expiry;
  }

  /** Calls `use` with each new pair, and again at every check for as long as it throws. */
  onRenewed(use: Consumer): void {
    this.#consumers.push(use);
  }

  /** Makes the next check reload the certificate, because its names have changed. */
  invalidate(): void {
    this.#isInvalid = true;
  }

  /** Renews the certificate if that is due. A failure is logged once. */
  async check(): Promise<void> {
    try {
      if (this.#isInvalid || this.#expiry - Date.now() < RENEW_BEFORE) this.#reload();
      this.#isInvalid = false;
      const updates = [...this.#outdated].map(async (use) => {
        await use(this.#current);
        this.#outdated.delete(use);
      });
      for (const result of await Promise.allSettled(updates))
        if (result.status === "rejected") throw result.reason;
      if (this.#failure) log.info("The renewal of a certificate works again", { file: this.path });
      this.#failure = undefined;
    } catch (error) {
      // Errors are not compared by message, which names a different temporary file each time.
      const failure = (error as NodeJS.ErrnoException).code ?? (error as Error).name;
      if (failure !== this.#failure)
        log.error("Failed to renew a certificate; will retry", error, { file: this.path });
      this.#failure = failure;
    }
  }

  #reload(): void {
    const next = this.#load();
    // The issuing process may not have written both files yet.
    if (next.cert === this.#current.cert || !isValidKeyPair(next)) return;
    this.#current = next;
    this.#expiry = expiryOf(next.cert);
    this.#outdated = new Set(this.#consumers);
    log.info("Renewed a certificate", {
      file: this.path,
      expires: new Date(this.#expiry).toISOString(),
    });
  }
}

/**
 * The certificates of one process. Exactly one process issues each certificate; the others reload
 * it from disk.
 */
export class Renewal {
  readonly certificates: Certificate[] = [];
  /** The specs of the certificates that this process issues, by file. */
  readonly #specs = new Map<string, LeafSpec>();
  readonly #timer = setInterval(() => void this.check(), INTERVAL).unref();
  #checking: Promise<unknown> | undefined;

  /** Registers a certificate that this process issues and renews. */
  issue(pki: Pki, spec: LeafSpec): Certificate {
    const path = pki.certFile(spec.name);
    this.#specs.set(path, spec);
    return this.#add(new Certificate(path, () => pki.leaf(this.#specs.get(path)!)));
  }

  /**
   * Reissues a certificate with other names. A failure is logged and retried, like a failed
   * renewal.
   */
  async reissue(pki: Pki, spec: LeafSpec): Promise<void> {
    const path = pki.certFile(spec.name);
    this.#specs.set(path, spec);
    await this.#checking;
    for (const certificate of this.certificates)
      if (certificate.path === path) certificate.invalidate();
    await this.check();
  }

  /**
   * Registers a certificate that the cluster's main process renews. This process only reloads it
   * from disk.
   */
  watch(pki: Pki, name: string): Certificate {
    return this.#add(new Certificate(pki.certFile(name), () => pki.readLeaf(name)));
  }

  /**
   * Like `watch`, for a process that has no access to the CA. `read` loads the certificate and key.
   */
  watchFiles(path: string, read: () => KeyPair): Certificate {
    return this.#add(new Certificate(path, read));
  }

  /** Renews the certificates that are due. */
  async check(): Promise<void> {
    this.#checking ??= Promise.all(this.certificates.map((c) => c.check())).finally(() => {
      this.#checking = undefined;
    });
    await this.#checking;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#checking;
  }

  #add(certificate: Certificate): Certificate {
    this.certificates.push(certificate);
    return certificate;
  }
}
