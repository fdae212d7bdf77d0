import { expect, test } from "bun:test";
import { parseTokenOptions } from "./options.ts";

test.each<[string, object]>([
  ["simple", { kind: "simple" }],
  ["", { kind: "none" }],
  ["jwt,sign-method=HS256,priv-key=b,ttl=", { ttl: 300_000 }],
  [
    "jwt,sign-method=RS256,pub-key=a,priv-key=",
    { publicKey: "a", privateKey: undefined, ttl: 300_000 },
  ],
  ["jwt,sign-method=HS256,priv-key=b,ttl=1s", { publicKey: undefined, privateKey: "b", ttl: 1000 }],
])("--auth-token=%s is read", (text, options) => {
  expect(parseTokenOptions(text)).toMatchObject(options);
});

test.each([
  ...["other", "simple,=a", "jwt,ttl", "jwt,ttl=1=2", "jwt,ttl=1s,ttl=2s", "jwt,other=a"].map(
    (text) => [text, "invalid auth options"],
  ),
  ["jwt,sign-method=none,priv-key=a", "signature method"],
  ["jwt,sign-method=RS256", "missing key"],
  ["jwt,sign-method=HS256,pub-key=a", "missing key"],
])("--auth-token=%s is rejected", (text, message) => {
  expect(() => parseTokenOptions(text)).toThrow(message);
});
