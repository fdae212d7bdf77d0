// Encryption at rest (--encryption-provider-config), in kube-apiserver's storage format.

import { aggregateMessages } from "../../api/status.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";
import { type ReloadOptions, readConfigText, reloadOnChange } from "../model/config-reloader.ts";
import { resourceOfStoragePath } from "../storage/paths.ts";
import { parseEncryptionConfig } from "./config.ts";
import { KmsPlugin } from "./kms.ts";
import { EncryptionMetrics } from "./metrics.ts";
import {
  buildTransformers,
  isEncrypted,
  type TransformersByResource,
  transformersFor,
} from "./providers.ts";
import { EncryptedStore } from "./store.ts";

const log = logger("kube-apiserver");
/**
 * How long to wait for healthy KMS plugins, in milliseconds: the minimum on a reload, and the limit
 * at startup.
 */
const RELOAD_WAIT = 10_000;
const START_WAIT = 60_000;

export interface EncryptionOptions extends ReloadOptions {
  /** Whether the file is reloaded when it changes. */
  readonly reload: boolean;
  /** A file that is read in place of `path` at the start. */
  readonly initialPath?: string | undefined;
}

interface LoadedConfig {
  readonly rules: TransformersByResource;
  readonly plugins: readonly KmsPlugin[];
}

async function checkPlugins({ plugins }: LoadedConfig): Promise<string | undefined> {
  const results = await Promise.all(plugins.map((plugin) => plugin.checkHealth()));
  const problems = results.flatMap((problem, i) =>
    problem ? `kms-provider-${i}: ${problem}` : [],
  );
  return problems.length > 0 ? aggregateMessages(problems) : undefined;
}

/** The time within which all running KMS calls finish, in milliseconds. */
const gracePeriodOf = ({ plugins }: LoadedConfig): number =>
  2 * plugins.reduce((sum, { timeout }) => sum + timeout, 0);

function closePlugins({ plugins }: LoadedConfig): void {
  for (const plugin of plugins) plugin.close();
}

export class Encryption {
  readonly #clock: Clock;
  readonly #stores: EncryptedStore[] = [];
  readonly #metrics = new EncryptionMetrics();
  readonly #closed = new AbortController();
  #loaded: LoadedConfig = { rules: new Map(), plugins: [] };
  #stopReloading: (() => void) | undefined;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rejects if the file is invalid. */
  static async open(options: EncryptionOptions): Promise<Encryption> {
    const opened = new Encryption(options.clock ?? realClock);
    const text = await readConfigText(options.initialPath ?? options.path);
    opened.#loaded = await opened.#load(text);
    if (options.reload)
      opened.#stopReloading = reloadOnChange("encryption", options, text, opened.#metrics, (next) =>
        opened.#reload(next),
      );
    return opened;
  }

  async #load(text: string): Promise<LoadedConfig> {
    const plugins: KmsPlugin[] = [];
    const rules = await buildTransformers(parseEncryptionConfig(text), async (kms) => {
      const plugin = new KmsPlugin(kms, this.#clock, this.#metrics);
      plugins.push(plugin);
      await plugin.start();
      return plugin.transformer;
    });
    return { rules, plugins };
  }

  /**
   * Waits up to a minute for the KMS plugins to become healthy. Skipped if KMS encrypts only
   * Secrets, which startup does not need.
   */
  async waitForStart(): Promise<void> {
    const isNeeded = [...this.#loaded.rules].some(
      ([name, { usesKms }]) => usesKms && name !== "secrets.",
    );
    if (!isNeeded || !(await this.healthError())) return;
    log.info("Waiting for KMS plugins");
    await this.#untilHealthy(this.#loaded, START_WAIT);
  }

  /**
   * Polls the KMS plugins until they are healthy. Returns the health error if they are still
   * unhealthy after `timeout` milliseconds.
   */
  async #untilHealthy(loaded: LoadedConfig, timeout: number): Promise<string | undefined> {
    const deadline = this.#clock.elapsed() + timeout;
    for (;;) {
      const problem = await checkPlugins(loaded);
      if (!problem || this.#clock.elapsed() >= deadline || this.#closed.signal.aborted)
        return problem;
      await wait(this.#clock, 500, this.#closed.signal);
    }
  }

  /** @param prefix the storage prefix, such as "/registry" */
  wrap(store: StoreClient, prefix: string): EncryptedStore {
    const wrapped = new EncryptedStore(
      store,
      `/${prefix.replace(/^\/+|\/+$/g, "")}/`,
      this.#loaded.rules,
      this.#clock,
    );
    this.#stores.push(wrapped);
    return wrapped;
  }

  /**
   * A fingerprint of which resources are encrypted, for comparing configurations. Empty if no
   * resource is encrypted.
   */
  get resourceFingerprint(): string {
    const rules = [...this.#loaded.rules];
    if (!rules.some(([, { encrypts }]) => encrypts)) return "";
    return rules
      .map(([name, { encrypts }]) => (encrypts ? name : `!${name}`))
      .sort()
      .join();
  }

  /**
   * Encrypts a value as a write to etcd would. An empty or already encrypted value is returned
   * unchanged.
   * @param prefix the storage prefix, including its trailing slash
   */
  seal(prefix: string, path: string, value: Uint8Array): Uint8Array {
    if (value.length === 0 || isEncrypted(value)) return value;
    return transformersFor(this.#loaded.rules, resourceOfStoragePath(path)).seal(
      Buffer.from(prefix + path),
      value,
    );
  }

  /** Decrypts a value. Rejects if none of the configured keys can decrypt it. */
  async unseal(prefix: string, path: string, value: Uint8Array): Promise<Uint8Array> {
    return isEncrypted(value) ? this.read(prefix, path, value) : value;
  }

  /** Like `unseal`, but as in a request, a plain value needs the provider identity. */
  async read(prefix: string, path: string, value: Uint8Array): Promise<Uint8Array> {
    const transformers = transformersFor(this.#loaded.rules, resourceOfStoragePath(path));
    await transformers.fetchKey(value);
    return transformers.open(Buffer.from(prefix + path), value);
  }

  /** The health error of the KMS plugins, if any. */
  healthError(): Promise<string | undefined> {
    return checkPlugins(this.#loaded);
  }

  metrics(): string {
    return this.#metrics.text();
  }

  async #reload(text: string): Promise<void> {
    const [previous, next] = [this.#loaded, await this.#load(text)];
    const problem = await this.#untilHealthy(next, Math.max(RELOAD_WAIT, gracePeriodOf(next)));
    if (problem || this.#closed.signal.aborted) {
      closePlugins(next);
      throw new Error(problem ?? "the API server is shutting down");
    }
    this.#loaded = next;
    for (const store of this.#stores) store.setTransformers(next.rules);
    void wait(this.#clock, gracePeriodOf(previous), this.#closed.signal).then(() =>
      closePlugins(previous),
    );
  }

  close(): void {
    this.#closed.abort();
    this.#stopReloading?.();
    closePlugins(this.#loaded);
  }
}
