// Encryption at rest: values are encrypted on their way to the store, as a file says
// (--encryption-provider-config). What upstream's apiserver has written is read, and the
// other way round.

import { readFile } from "node:fs/promises";
import type { StoreClient } from "../../client/etcd.ts";
import { logger } from "../../platform/log.ts";
import { labelText, MetricSet } from "../../platform/metrics.ts";
import { decodeText } from "../../platform/text-file.ts";
import { keepLooking } from "../model/looks.ts";
import { resourceAt } from "../storage/paths.ts";
import { parseEncryptionConfig } from "./config.ts";
import { KmsPlugin } from "./kms.ts";
import { isEncrypted, type Rules, rulesOf, sealingsFor } from "./providers.ts";
import { EncryptedStore } from "./store.ts";

const log = logger("kube-apiserver");
/** Milliseconds between looks at the file, as upstream has it. */
const LOOK_INTERVAL = 60_000;

export interface EncryptionOptions {
  readonly path: string;
  /** Whether changes of the file count while the server runs. */
  readonly reload: boolean;
  /** Milliseconds between looks at it; 60 000. */
  readonly interval?: number;
}

interface Loaded {
  readonly text: string;
  readonly rules: Rules;
  readonly plugins: readonly KmsPlugin[];
}

async function load(text: string): Promise<Loaded> {
  const plugins: KmsPlugin[] = [];
  const rules = await rulesOf(parseEncryptionConfig(text), async (kms) => {
    const plugin = new KmsPlugin(kms);
    plugins.push(plugin);
    await plugin.start();
    return plugin.sealing;
  });
  return { text, rules, plugins };
}

export class Encryption {
  readonly #options: EncryptionOptions;
  readonly #stores: EncryptedStore[] = [];
  readonly #metrics = new MetricSet();
  readonly #reloads = this.#metrics.counter(
    "apiserver_encryption_config_controller_automatic_reloads_total",
    "Number of automatic reloads of the encryption configuration, by status.",
  );
  #loaded: Loaded;
  #stopLooking: (() => void) | undefined;
  #closed = false;

  private constructor(options: EncryptionOptions, loaded: Loaded) {
    this.#options = options;
    this.#loaded = loaded;
    if (options.reload)
      this.#stopLooking = keepLooking(
        () => options.interval ?? LOOK_INTERVAL,
        () => this.#look(),
      );
  }

  /** Rejects with what is wrong with the file. */
  static async open(options: EncryptionOptions): Promise<Encryption> {
    return new Encryption(options, await load(decodeText(await readFile(options.path))));
  }

  /** @param prefix where objects begin, such as "/registry" */
  wrap(store: StoreClient, prefix: string): EncryptedStore {
    const wrapped = new EncryptedStore(store, `/${prefix.replace(/^\/+|\/+$/g, "")}/`, this.#loaded.rules);
    this.#stores.push(wrapped);
    return wrapped;
  }

  /** Differs between configurations that encrypt different resources. Empty if none is encrypted. */
  get scope(): string {
    const rules = [...this.#loaded.rules];
    if (!rules.some(([, { encrypts }]) => encrypts)) return "";
    return rules
      .map(([name, { encrypts }]) => (encrypts ? name : `!${name}`))
      .sort()
      .join();
  }

  /**
   * A value as it would be written to etcd. One that is empty or encrypted already stays as it is.
   * @param prefix of the key, with its last slash
   */
  seal(prefix: string, path: string, value: Uint8Array): Uint8Array {
    if (value.length === 0 || isEncrypted(value)) return value;
    return sealingsFor(this.#loaded.rules, resourceAt(path)).seal(Buffer.from(prefix + path), value);
  }

  /** The reverse. Rejects if no key fits. */
  async unseal(prefix: string, path: string, value: Uint8Array): Promise<Uint8Array> {
    if (!isEncrypted(value)) return value;
    const sealings = sealingsFor(this.#loaded.rules, resourceAt(path));
    await sealings.unlock(value);
    return sealings.open(Buffer.from(prefix + path), value);
  }

  /** What is wrong with the plugins that keep keys; undefined where nothing is. */
  problem(): string | undefined {
    return this.#loaded.plugins.flatMap(({ problem }) => problem ?? []).join(", ") || undefined;
  }

  metrics(): string {
    return this.#metrics.text();
  }

  /** A file that can't be read, or says what can't be, leaves all as it was. */
  async #look(): Promise<void> {
    try {
      const text = decodeText(await readFile(this.#options.path));
      if (text === this.#loaded.text) return;
      const before = this.#loaded;
      this.#loaded = await load(text);
      for (const store of this.#stores) store.use(this.#loaded.rules);
      for (const plugin of (this.#closed ? this.#loaded : before).plugins) plugin.close();
      this.#reloads.inc(1, labelText({ status: "success" }));
      log.info("Reloaded encryption config", { path: this.#options.path });
    } catch (error) {
      this.#reloads.inc(1, labelText({ status: "failure" }));
      log.error("Failed to reload encryption config; keeping the previous configuration", error, {
        path: this.#options.path,
      });
    }
  }

  close(): void {
    this.#closed = true;
    this.#stopLooking?.();
    for (const plugin of this.#loaded.plugins) plugin.close();
  }
}
