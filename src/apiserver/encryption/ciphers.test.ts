import { describe, expect, test } from "bun:test";
import { aesCbc, aesGcm, derivedGcm, secretbox } from "./ciphers.ts";

const secret = Buffer.alloc(32, "s");
const place = Buffer.from("/registry/secrets/default/a");
const plain = Buffer.from("a secret that is longer than a block");

describe.each([
  // The last number is the length below which a value is cut short, whatever its key.
  ["AES-GCM", aesGcm, 28],
  ["AES-CBC", aesCbc, 16],
  ["secretbox", await secretbox(), 40],
  ["AES-GCM with derived keys", derivedGcm, 60],
] as const)("%s", (_, make, minLength) => {
  test("decrypts what it has encrypted, also an empty value", () => {
    for (const value of [plain, Buffer.alloc(0)])
      expect(Buffer.from(make(secret).open(place, make(secret).seal(place, value)))).toEqual(value);
  });

  test("hides a value, and that two values are equal", () => {
    const [first, second] = [1, 2].map(() => Buffer.from(make(secret).seal(place, plain)));
    expect(first!.includes(plain)).toBe(false);
    expect(first!.subarray(-16)).not.toEqual(second!.subarray(-16));
  });

  test("reports a value that is cut short", () => {
    for (const length of [0, minLength - 1])
      expect(() => make(secret).open(place, new Uint8Array(length))).toThrow(
        "the stored data was shorter than the required size",
      );
  });
});

test("AES-GCM reports a changed value in Go's words", () => {
  const cipher = aesGcm(new Uint8Array(32));
  const sealed = cipher.seal(place, Buffer.from("plain"));
  expect(() => cipher.open(place, sealed.subarray(0, -1))).toThrow(
    "cipher: message authentication failed",
  );
});
