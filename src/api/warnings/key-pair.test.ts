import { expect, test } from "bun:test";
import { testPki } from "../../testing/certificates.ts";
import { keyPairWarnings } from "./key-pair.ts";

test("a TLS Secret gets a warning unless its certificate and key belong together", () => {
  const [one, other] = [testPki().issue("a"), testPki().issue("b")];
  const damaged = (pem: string): string => pem.replace(/\n.{20}/, "\nAAAA");
  expect(keyPairWarnings(one.cert, one.key)).toEqual([]);
  expect(keyPairWarnings("text", one.key)).toEqual([
    "tls: failed to find any PEM data in certificate input",
  ]);
  expect(keyPairWarnings(one.key, one.cert)[0]).toEndWith("PEM inputs may have been switched");
  expect(keyPairWarnings(one.cert, "")).toEqual(["tls: failed to find any PEM data in key input"]);
  expect(keyPairWarnings(one.cert, other.key)).toEqual([
    "tls: private key does not match public key",
  ]);
  expect(keyPairWarnings(one.cert, damaged(one.key))).toEqual(["tls: failed to parse private key"]);
  expect(keyPairWarnings(damaged(one.cert), one.key)).toEqual(["x509: malformed certificate"]);
});
