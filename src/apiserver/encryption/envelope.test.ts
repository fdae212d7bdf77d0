import { expect, test } from "bun:test";
import { EncryptedDEKSourceType } from "../../rpc/gen/kms/v2_pb.ts";
import { aesGcm, derivedGcm } from "./ciphers.ts";
import { cacheKeyOf, checkEnvelope, cipherOf, type Envelope } from "./envelope.ts";

const { AES_GCM_KEY: KEY, HKDF_SHA256_XNONCE_AES_GCM_SEED: SEED } = EncryptedDEKSourceType;
const bytes = (length: number) => Buffer.alloc(length, "x");

const envelope = (change: Partial<Envelope> = {}): Envelope => ({
  keyID: "1",
  encryptedDEKSource: bytes(1),
  encryptedDEKSourceType: SEED,
  annotations: {},
  ...change,
});
const annotated = (name: string, length = 1) => ({ annotations: { [name]: bytes(length) } });

test("envelopes share a cached key only if they are equal, in any order of annotations", () => {
  const changes = [
    {},
    { keyID: "2" },
    { encryptedDEKSource: bytes(2) },
    { encryptedDEKSourceType: KEY },
    annotated("a.io"),
    annotated("b.io"),
    annotated("a.io", 2),
  ];
  expect(new Set(changes.map((change) => cacheKeyOf(envelope(change)))).size).toBe(changes.length);
  expect(cacheKeyOf(envelope({ annotations: { "a.io": bytes(1), "b.io": bytes(2) } }))).toBe(
    cacheKeyOf(envelope({ annotations: { "b.io": bytes(2), "a.io": bytes(1) } })),
  );
});

test.each([
  [SEED, 32, derivedGcm],
  [KEY, 16, aesGcm],
  [KEY, 24, aesGcm],
  [KEY, 32, aesGcm],
])("a DEK source of type %d and %d bytes decrypts its values", (type, length, make) => {
  const sealed = make(bytes(length)).seal(bytes(3), bytes(5));
  expect(cipherOf(type, bytes(length)).open(bytes(3), sealed)).toEqual(bytes(5));
});

test.each([
  [SEED, 31],
  [SEED, 16],
  [KEY, 33],
  [2 as EncryptedDEKSourceType, 32],
])("a DEK source of type %d and %d bytes is refused", (type, length) => {
  expect(() => cipherOf(type, bytes(length))).toThrow(
    `invalid DEK source of type ${type} and ${length} bytes`,
  );
});

test("an envelope at each of kube-apiserver's limits is accepted", () => {
  const name = `${"a".repeat(63)}.io.`;
  const largest = envelope({
    keyID: "k".repeat(1024),
    encryptedDEKSource: bytes(1024),
    ...annotated(name, 32_768 - name.length),
  });
  expect(() => checkEnvelope(largest)).not.toThrow();
});

test.each<[string, Partial<Envelope>]>([
  ["keyID is empty", { keyID: "" }],
  ["keyID is 1026 bytes, which exceeds the max size of 1024", { keyID: "é".repeat(513) }],
  ["encrypted DEK source is empty", { encryptedDEKSource: bytes(0) }],
  ["encrypted DEK source is 1025 bytes", { encryptedDEKSource: bytes(1025) }],
  ['"local." is not a fully qualified domain name', annotated("local.")],
  ['"A.io" is not a fully qualified domain name', annotated("A.io")],
  ["is not a fully qualified domain name", annotated(`${"a".repeat(64)}.io`)],
  [
    "the total of the annotations is 32769 bytes",
    { annotations: { "a.io": bytes(16_380), "b.io": bytes(16_381) } },
  ],
])("an envelope that kube-apiserver could not read is refused: %s", (message, change) => {
  expect(() => checkEnvelope(envelope(change))).toThrow(message);
});
