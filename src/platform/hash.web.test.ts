import { expect, test } from "bun:test";
import * as fc from "fast-check";
import * as native from "./hash.ts";
import * as web from "./hash.web.ts";

test.each(["sha1", "sha256", "sha384", "sha512", "sha3-256"] as const)(
  "%s and its HMAC agree with node:crypto",
  async (name) => {
    await fc.assert(
      fc.property(
        fc.string({ unit: "grapheme" }),
        fc.uint8Array({ size: "medium" }),
        (text, bytes) => {
          const digestsOf = ({
            createHash,
            createHmac,
            hexDigest,
          }: typeof web | typeof native): unknown[] => [
            createHash(name).update(text).update(bytes).digest(),
            createHmac(name, text).update(bytes).digest("base64url"),
            hexDigest(name, text),
          ];
          expect(digestsOf(web)).toEqual(digestsOf(native));
        },
      ),
    );
  },
);
