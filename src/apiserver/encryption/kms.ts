// The KMS v2 provider (KEP-3299). The plugin encrypts one seed, which is stored with each
// value, and from which that value's data encryption key (DEK) is derived.

import { randomBytes, randomUUID } from "node:crypto";
import { parseDuration } from "../../api/codec/time.ts";
import { logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { type Channel, connect, createClient } from "../../rpc/client.ts";
import {
  EncryptedDEKSourceType,
  type EncryptedObject,
  EncryptedObjectSchema,
  KeyManagementService,
} from "../../rpc/gen/kms/v2_pb.ts";
import { create, fromBinary, toBinary } from "../../rpc/model/protobuf.ts";
import { type CallOptions, type Client, Code, RpcError } from "../../rpc/model/types.ts";
import { startPolling } from "../model/poll.ts";
import type { Cipher } from "./ciphers.ts";
import type { KmsConfig } from "./config.ts";
import {
  cacheKeyOf,
  checkEnvelope,
  checkKeyId,
  cipherOf,
  type Envelope,
  SEED_LENGTH,
} from "./envelope.ts";
import { type EncryptionMetrics, keyIdHash } from "./metrics.ts";
import { type PrefixTransformer, prefixOf } from "./providers.ts";

const log = logger("kube-apiserver");
type Bytes = Uint8Array;

/** The interval between Status calls to the plugin, in milliseconds. */
const pollInterval = { healthy: 60_000, unhealthy: 10_000 };
/** How long health checks reuse the result of the last Status call, in milliseconds. */
const statusTtl = { healthy: 20_000, unhealthy: 3000 };
/**
 * How long the current seed may encrypt new values after the plugin last confirmed its key ID, in
 * milliseconds.
 */
const WRITE_TTL = 180_000;
/** Milliseconds for which a decrypted seed is kept. */
const CACHE_TTL = 24 * 3_600_000;
const SEED_TYPE = EncryptedDEKSourceType.HKDF_SHA256_XNONCE_AES_GCM_SEED;

interface Seed {
  readonly cipher: Cipher;
  readonly keyIdHash: string;
  expires: number;
}

/** "unix:///@name" is an abstract socket. */
const socketOf = (endpoint: string): string =>
  endpoint.replace(/^unix:(\/\/)?/, "").replace(/^\/@/, "\0");

const decode = (sealed: Bytes): EncryptedObject => fromBinary(EncryptedObjectSchema, sealed);

const messageOf = (error: Error): string =>
  error instanceof RpcError
    ? `rpc error: code = ${Code[error.code]} desc = ${error.message}`
    : error.message;

export class KmsPlugin {
  readonly name: string;
  /** Milliseconds that a call may take. */
  readonly timeout: number;
  readonly #channel: Channel;
  readonly #client: Client<typeof KeyManagementService>;
  readonly #clock: Clock;
  readonly #metrics: EncryptionMetrics;
  readonly #seeds = new Map<string, Seed>();
  readonly #decrypting = new Map<string, Promise<void>>();
  /** Why the last Decrypt call for a seed failed. */
  readonly #failures = new Map<string, string>();
  /** The seed that encrypts new values. */
  #current: { readonly seed: Seed; readonly envelope: Envelope } | undefined;
  #writableUntil = 0;
  #version: string | undefined;
  #healthError: string | undefined = "not checked yet";
  /** Set if the last Status call itself failed. */
  #statusError: string | undefined;
  #statusExpires = 0;
  #probing: Promise<void> | undefined;
  #stopPolling: (() => void) | undefined;

  constructor(
    { name, endpoint, timeout = "3s" }: KmsConfig,
    clock: Clock,
    metrics: EncryptionMetrics,
  ) {
    this.name = name;
    this.timeout = parseDuration(timeout) / 1e6;
    this.#clock = clock;
    this.#metrics = metrics;
    this.#channel = connect({ unix: socketOf(endpoint) }, { backoff: { initial: 100, max: 500 } });
    this.#client = createClient(KeyManagementService, this.#channel);
  }

  /** Resolves after the first health check, whatever its result. */
  async start(): Promise<void> {
    await this.checkHealth();
    this.#stopPolling = startPolling(
      () => (this.#healthError ? pollInterval.unhealthy : pollInterval.healthy),
      async () => void (await this.checkHealth()),
    );
  }

  close(): void {
    this.#stopPolling?.();
    this.#channel.close();
  }

  /**
   * Checks the plugin's health, and returns an error message if it is unhealthy. Rotates the seed
   * if the plugin's key ID changed.
   */
  async checkHealth(): Promise<string | undefined> {
    // As upstream, a cached failure of Status is reported without its context.
    if (this.#clock.elapsed() < this.#statusExpires) return this.#statusError ?? this.#healthError;
    this.#probing ??= this.#probe().finally(() => {
      this.#probing = undefined;
    });
    await this.#probing;
    return this.#healthError;
  }

  async #probe(): Promise<void> {
    let hasStatus = false;
    try {
      const { healthz, version, keyId } = await this.#call("Status", (options) =>
        this.#client.status({}, options),
      );
      hasStatus = true;
      this.#statusError = undefined;
      // As upstream, writes remain allowed as long as the key ID is valid, even if the plugin
      // reports that it is unhealthy.
      const keyError = await this.#useKey(keyId).catch((error: Error) => error);
      if (healthz !== "ok") throw new Error(`got unexpected healthz status: ${healthz}`);
      if (version !== "v2" && version !== "v2beta1")
        throw new Error(`expected KMSv2 API version v2, got ${version}`);
      this.#version ??= version;
      if (version !== this.#version)
        throw new Error(`KMSv2 API version changed from ${this.#version} to ${version}`);
      if (keyError) throw keyError;
      this.#healthError = undefined;
    } catch (error) {
      const why = messageOf(error as Error);
      const problem = hasStatus
        ? `kmsv2 Provider ${this.name} is not healthy, error: ${why}`
        : `failed to perform status section of the healthz check for KMS Provider ${this.name}, error: ${why}`;
      if (!hasStatus) this.#statusError = why;
      if (problem !== this.#healthError)
        log.error("KMS plugin health check failed", error, { plugin: this.name });
      this.#healthError = problem;
    }
    const now = this.#clock.elapsed();
    this.#statusExpires = now + (this.#healthError ? statusTtl.unhealthy : statusTtl.healthy);
    for (const [id, { expires }] of this.#seeds) if (expires < now) this.#seeds.delete(id);
    this.#metrics.cacheSize.set(this.#seeds.size, { provider_name: this.name });
  }

  async #useKey(keyId: string): Promise<void> {
    checkKeyId(keyId);
    this.#metrics.keyLastStatusTime.set(this.#clock.now() / 1000, {
      key_id_hash: keyIdHash(keyId),
      provider_name: this.name,
    });
    if (this.#current?.envelope.keyID !== keyId) {
      const plaintext = randomBytes(SEED_LENGTH);
      const response = await this.#call("Encrypt", (options) =>
        this.#client.encrypt({ plaintext, uid: randomUUID() }, options),
      );
      const { keyId: keyID, ciphertext: encryptedDEKSource, annotations } = response;
      const envelope = {
        keyID,
        encryptedDEKSource,
        encryptedDEKSourceType: SEED_TYPE,
        annotations,
      };
      checkEnvelope(envelope);
      if (keyID !== keyId)
        throw new Error("failed to rotate DEK: Status and Encrypt returned different key IDs");
      this.#current = { seed: this.#cache(envelope, plaintext), envelope };
    }
    const { seed, envelope } = this.#current;
    this.#writableUntil = this.#clock.elapsed() + WRITE_TTL;
    seed.expires = this.#writableUntil + CACHE_TTL;
    this.#seeds.set(cacheKeyOf(envelope), seed);
  }

  #cache(envelope: Envelope, plaintext: Bytes): Seed {
    const cipher = cipherOf(envelope.encryptedDEKSourceType, plaintext);
    const seed = {
      cipher,
      keyIdHash: keyIdHash(envelope.keyID),
      expires: this.#clock.elapsed() + CACHE_TTL,
    };
    this.#seeds.set(cacheKeyOf(envelope), seed);
    return seed;
  }

  async #call<T>(method: string, send: (options: CallOptions) => Promise<T>): Promise<T> {
    const began = performance.now();
    let code = "OK";
    try {
      // Calls wait for a plugin that is restarting, but not for one that is known to be down.
      return await send({ timeout: this.timeout, waitForReady: this.#healthError === undefined });
    } catch (error) {
      code = Code[error instanceof RpcError ? error.code : Code.Unknown];
      throw error;
    } finally {
      const labels = {
        grpc_status_code: code,
        method_name: `/v2.KeyManagementService/${method}`,
        provider_name: this.name,
      };
      this.#metrics.latency.observe((performance.now() - began) / 1000, labels);
    }
  }

  get transformer(): PrefixTransformer {
    return {
      prefix: prefixOf("kms:v2", this.name),
      cipher: {
        seal: (key, plain) => this.#seal(key, plain),
        open: (key, sealed) => this.#open(key, decode(sealed)),
      },
      fetchKey: (sealed) => this.#decryptSeed(decode(sealed)),
      isCurrent: (sealed) => {
        const { keyID, encryptedDEKSourceType } = decode(sealed);
        return keyID === this.#current?.envelope.keyID && encryptedDEKSourceType === SEED_TYPE;
      },
    };
  }

  #seal(key: Bytes, plain: Bytes): Bytes {
    if (!this.#current || this.#writableUntil < this.#clock.elapsed()) {
      void this.checkHealth();
      throw new Error(this.#healthError ?? `KMS provider ${this.name} has not confirmed its key`);
    }
    const encryptedData = this.#recordUse(this.#current.seed, "to_storage").seal(key, plain);
    return toBinary(
      EncryptedObjectSchema,
      create(EncryptedObjectSchema, { ...this.#current.envelope, encryptedData }),
    );
  }

  #open(key: Bytes, object: EncryptedObject): Bytes {
    const id = cacheKeyOf(object);
    const seed = this.#seeds.get(id);
    if (!seed)
      throw new Error(
        `failed to decrypt DEK with KMS provider ${this.name}: ${this.#failures.get(id) ?? "no response yet"}`,
      );
    return this.#recordUse(seed, "from_storage").open(key, object.encryptedData);
  }

  #recordUse(seed: Seed, direction: "to_storage" | "from_storage"): Cipher {
    const labels = {
      key_id_hash: seed.keyIdHash,
      provider_name: this.name,
      transformation_type: direction,
    };
    this.#metrics.keyIdHashTotal.inc(1, labels);
    this.#metrics.keyLastUsedTime.set(this.#clock.now() / 1000, labels);
    return seed.cipher;
  }

  /**
   * Decrypts a seed once for all values that share it. Never rejects, because `#open` reports the
   * failure.
   */
  #decryptSeed(envelope: Envelope): Promise<void> | undefined {
    const id = cacheKeyOf(envelope);
    if (this.#seeds.has(id) || this.#decrypting.has(id)) return this.#decrypting.get(id);
    const { encryptedDEKSource: ciphertext, keyID: keyId, annotations } = envelope;
    const done = this.#call("Decrypt", (options) =>
      this.#client.decrypt({ ciphertext, keyId, annotations, uid: randomUUID() }, options),
    )
      .then(({ plaintext }) => {
        this.#cache(envelope, plaintext);
        this.#failures.delete(id);
      })
      .catch((error: Error) => void this.#failures.set(id, error.message))
      .finally(() => this.#decrypting.delete(id));
    this.#decrypting.set(id, done);
    return done;
  }
}
