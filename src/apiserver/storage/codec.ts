// Encodes and decodes stored objects: in upstream's protobuf form, or as compact
// JSON, without resourceVersion. As upstream, both formats can be read, regardless of
// --storage-media-type.

import { objectJson } from "../../api/codec/object-json.ts";
import { internParsedFieldSet } from "../../api/codec/raw-json.ts";
import { jsonSerializer } from "../../api/codec/serializer.ts";
import { withTypedNumbers } from "../../api/codec/typed-numbers.ts";
import { deepFreezeSharing, isObject } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { internalError, StatusError } from "../../api/status.ts";
import type { KeyValue } from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";

/** Begins every value in protobuf form. */
const protobufMagic = [0x6b, 0x38, 0x73, 0x00];

/** Begins every encrypted value. */
const encryptedMagic = Buffer.from("k8s:enc:");

export interface ProtobufSerializer {
  decode(bytes: Uint8Array): KubeObject;
  /** Converts a decoded object, of either format, from a version that only upstream stores. */
  convert?(object: KubeObject): KubeObject;
  /**
   * Returns undefined for kinds without a protobuf message, such as custom resources, which are
   * stored as JSON.
   */
  encode(object: KubeObject): Uint8Array | undefined;
}

/** The encoding of new values (--storage-media-type). */
export type StorageMediaType = "application/json" | "application/vnd.kubernetes.protobuf";

const text = new TextDecoder();

/**
 * Returns the reason why a value could not be decrypted, or undefined if the value is usable
 * plaintext.
 */
export function decryptionErrorOf({
  value,
  decryptionError,
}: Pick<KeyValue, "value" | "decryptionError">): string | undefined {
  if (
    decryptionError ||
    value[0] !== encryptedMagic[0] ||
    !encryptedMagic.every((b, i) => value[i] === b)
  )
    return decryptionError;
  return "it is encrypted, and no key in --encryption-provider-config can decrypt it";
}

/** Omits the parser's message, which may quote the value. */
export function whyUnreadable(kv: KeyValue): string {
  const key = JSON.stringify(Buffer.from(kv.key).toString());
  const problem = decryptionErrorOf(kv);
  return problem
    ? `unable to transform key ${key}: ${problem}`
    : `unable to decode key ${key}: its value in etcd is damaged`;
}

/** How many unreadable values an error names. */
export const MAX_REPORTED_VALUES = 100;

/** The 500 for a read that needs these values. Its message is about the first. */
export class UnreadableError extends StatusError {
  readonly #values: readonly KeyValue[];

  constructor(values: readonly KeyValue[]) {
    super(internalError(whyUnreadable(values[0]!)).status);
    this.#values = values;
  }

  /** Not a property, so that logging the error cannot print a Secret. */
  get values(): readonly KeyValue[] {
    return this.#values;
  }
}

export class Codec {
  /**
   * Maps the bytes of each in-flight write to its object, so that the write's watch event needs no
   * parsing. Entries are deleted on first use, because an in-process store keeps the bytes alive,
   * and each garbage collection scans the whole WeakMap.
   */
  readonly #written = new WeakMap<Uint8Array, KubeObject>();
  readonly #protobuf: ProtobufSerializer;
  readonly #mediaType: StorageMediaType;

  constructor(protobuf: ProtobufSerializer, mediaType: StorageMediaType) {
    this.#protobuf = protobuf;
    this.#mediaType = mediaType;
  }

  /** Encodes an object for storage. The object must not be mutated afterwards. */
  encode(object: KubeObject): Uint8Array {
    const compact =
      this.#mediaType === "application/json" ? undefined : this.#protobuf.encode(object);
    const bytes = compact ?? Buffer.from(objectJson(object));
    this.#written.set(bytes, object);
    return bytes;
  }

  /**
   * Decodes a stored key-value pair to a frozen object with its resourceVersion set.
   * @param similar a frozen object, such as the previous version. The result reuses its equal
   *   subtrees to save memory.
   * @param fallback a frozen object whose subtrees are reused where `similar` has none
   */
  decode(
    kv: Pick<KeyValue, "value" | "modRevision" | "decryptionError">,
    similar?: KubeObject,
    fallback?: KubeObject,
  ): KubeObject {
    // An in-process store may copy the value on each access.
    const { value, decryptionError } = kv;
    const problem = decryptionErrorOf({ value, decryptionError });
    if (problem) throw new Error(problem);
    const resourceVersion = String(kv.modRevision);
    const known = this.#written.get(value);
    this.#written.delete(value);
    const object = known ? { ...known } : this.#read(value);
    object.metadata = { ...object.metadata, resourceVersion };
    return deepFreezeSharing(object, similar, fallback);
  }

  #read(value: Uint8Array): KubeObject {
    const object = this.#parse(value);
    return this.#protobuf.convert?.(object) ?? object;
  }

  #parse(value: Uint8Array): KubeObject {
    if (protobufMagic.every((b, i) => value[i] === b)) return this.#protobuf.decode(value);
    const stored = text.decode(value);
    const decoded = jsonSerializer.decodeObject(stored);
    if (!isObject(decoded.value) || !isObject(decoded.value.metadata))
      throw new Error("it is not an object with metadata");
    if (decoded.hasLongIntegers) withTypedNumbers(decoded.value);
    const object = decoded.value as unknown as KubeObject;
    // Field sets take most of an object's memory, and are identical in many objects.
    for (const entry of object.metadata?.managedFields ?? [])
      if (entry.fieldsV1) entry.fieldsV1 = internParsedFieldSet(entry.fieldsV1);
    return object;
  }
}
