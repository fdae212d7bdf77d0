import { describe, expect, test } from "bun:test";
import * as native from "./gzip.ts";
import * as web from "./gzip.web.ts";

const message = Buffer.from(Array.from({ length: 20_000 }, (_, i) => i).join());

describe.each([
  ["web", web, native],
  ["native", native, web],
] as const)("the %s gunzip", (_, { gunzip }, { gzip }) => {
  test("reads what the other implementation wrote", () => {
    expect(gunzip(gzip(message), message.length)).toEqual(message);
    expect(gunzip(gzip(new Uint8Array()), 1)).toHaveLength(0);
  });

  test("returns undefined for a message over the limit", () => {
    expect(gunzip(gzip(message), message.length - 1)).toBeUndefined();
  });

  test("throws for truncated and uncompressed data", () => {
    for (const data of [gzip(message).subarray(0, 5), gzip(message).subarray(0, 5000), message])
      expect(() => gunzip(data, message.length)).toThrow();
  });
});
