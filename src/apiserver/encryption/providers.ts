// Builds the encryption providers of a configuration, and maps each resource to its providers.
import { aesCbc, aesGcm, type Cipher, secretbox } from "./ciphers.ts";
import {
  type EncryptionConfig,
  type GroupResource,
  type Key,
  type KmsConfig,
  type Provider,
  parseGroupResource,
} from "./config.ts";

type Bytes = Uint8Array;

/** A cipher, and the prefix that identifies its values (upstream's PrefixTransformer). */
export interface PrefixTransformer {
  /**
   * For example "k8s:enc:aesgcm:v1:KEY:". Empty for the identity provider, which stores plaintext.
   * It has a character for each byte, as {@link prefixOf} makes it.
   */
  readonly prefix: string;
  readonly cipher: Cipher;
  /** Fetches the key for a value. Returns undefined if it is available already. Never rejects. */
  fetchKey?(sealed: Bytes): Promise<void> | undefined;
  /** Whether a value uses the current key. */
  isCurrent?(sealed: Bytes): boolean;
}

const text = (bytes: Bytes, end: number) =>
  Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(end, bytes.length)).toString("latin1");
/** The common prefix of all encrypted values. */
const ENCRYPTED = "k8s:enc:";
export const isEncrypted = (value: Bytes): boolean => text(value, ENCRYPTED.length) === ENCRYPTED;

/** @param name of a key or a KMS plugin, which is stored as UTF-8 */
export const prefixOf = (provider: string, name: string): string =>
  Buffer.from(`${ENCRYPTED}${provider}:${name}:`).toString("latin1");

const identity: PrefixTransformer = {
  prefix: "",
  cipher: {
    seal: (_, plain) => plain,
    open: (_, value) => value,
  },
};

/** No provider has the prefix of a value. */
export class MissingProviderError extends Error {}

/** A resource's providers. The first encrypts, and each decrypts the values with its prefix. */
export class PrefixTransformers {
  readonly #list: readonly PrefixTransformer[];

  constructor(list: readonly PrefixTransformer[]) {
    this.#list = list;
  }

  #matching(value: Bytes): PrefixTransformer[] {
    // During a migration to plaintext, the identity provider comes first. It must not match values
    // that later providers encrypted.
    return this.#list.filter(({ prefix }) =>
      prefix ? text(value, prefix.length) === prefix : !isEncrypted(value),
    );
  }

  get encrypts(): boolean {
    return this.#list[0] !== identity;
  }

  seal(key: Bytes, plain: Bytes): Bytes {
    const { prefix, cipher } = this.#list[0]!;
    return prefix ? Buffer.concat([Buffer.from(prefix, "latin1"), cipher.seal(key, plain)]) : plain;
  }

  get usesKms(): boolean {
    return this.#list.some(({ fetchKey }) => fetchKey !== undefined);
  }

  open(key: Bytes, value: Bytes): Bytes {
    return this.#open(key, value).plain;
  }

  /** Several keys can have the same name, so each is tried. */
  #open(key: Bytes, value: Bytes): { transformer: PrefixTransformer; plain: Bytes } {
    let failure: unknown;
    for (const transformer of this.#matching(value)) {
      try {
        return {
          transformer,
          plain: transformer.cipher.open(key, value.subarray(transformer.prefix.length)),
        };
      } catch (error) {
        failure = error;
      }
    }
    const missing = isEncrypted(value)
      ? "its key"
      : "the provider identity, which reads unencrypted objects";
    throw (
      failure ??
      new MissingProviderError(
        `no matching prefix found: the encryption configuration lacks ${missing}`,
      )
    );
  }

  fetchKey(value: Bytes): Promise<void> | undefined {
    const [found] = this.#matching(value);
    try {
      return found?.fetchKey?.(value.subarray(found.prefix.length));
    } catch {
      // The value is malformed, which `open` reports.
      return undefined;
    }
  }

  isCurrent(key: Bytes, value: Bytes): boolean {
    const matching = this.#matching(value);
    const found = matching.length > 1 ? this.#open(key, value).transformer : matching[0];
    return (
      found === this.#list[0] && found?.isCurrent?.(value.subarray(found.prefix.length)) !== false
    );
  }
}

const byKey = (
  name: string,
  { keys }: { readonly keys: readonly Key[] },
  make: (secret: Bytes) => Cipher,
): PrefixTransformer[] =>
  keys.map((key) => ({
    prefix: prefixOf(`${name}:v1`, key.name),
    cipher: make(Buffer.from(key.secret, "base64")),
  }));

/** Creates a KMS provider. */
export type KmsProviderFactory = (kms: KmsConfig) => Promise<PrefixTransformer>;

async function transformersOf(
  provider: Provider,
  plugin: KmsProviderFactory,
): Promise<PrefixTransformer[]> {
  if (provider.aesgcm) return byKey("aesgcm", provider.aesgcm, aesGcm);
  if (provider.aescbc) return byKey("aescbc", provider.aescbc, aesCbc);
  if (provider.secretbox) return byKey("secretbox", provider.secretbox, await secretbox());
  return provider.kms ? [await plugin(provider.kms)] : [identity];
}

const nameOf = ({ group, resource }: GroupResource) => `${resource}.${group}`;

/** Providers by resource: "secrets.", "deployments.apps", "*.apps" or "*.*". */
export type TransformersByResource = ReadonlyMap<string, PrefixTransformers>;

export async function buildTransformers(
  { resources }: EncryptionConfig,
  plugin: KmsProviderFactory,
): Promise<TransformersByResource> {
  const lists = new Map<string, PrefixTransformer[]>();
  for (const rule of resources) {
    const transformers = (
      await Promise.all(rule.providers.map((p) => transformersOf(p, plugin)))
    ).flat();
    for (const resource of rule.resources) {
      const name = nameOf(parseGroupResource(resource));
      lists.getOrInsert(name, []).push(...transformers);
    }
  }
  return new Map([...lists].map(([name, list]) => [name, new PrefixTransformers(list)]));
}

const plain = new PrefixTransformers([identity]);

/** The most specific rule for a resource. */
export function transformersFor(
  rules: TransformersByResource,
  resource: GroupResource | undefined,
): PrefixTransformers {
  if (!resource) return plain;
  return (
    rules.get(nameOf(resource)) ?? rules.get(`*.${resource.group}`) ?? rules.get("*.*") ?? plain
  );
}
