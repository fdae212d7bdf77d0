import { expect, test } from "bun:test";
import { withProtocolToken } from "./websocket-token.ts";

const NAME = "sec-websocket-protocol";
const bearer = (token: string) =>
  `base64url.bearer.authorization.k8s.io.${Buffer.from(token).toString("base64url")}`;

test("a token subprotocol is moved to the Authorization header", () => {
  expect(withProtocolToken([":path", "/", NAME, `${bearer("a~b")}, v5.channel.k8s.io`])).toEqual([
    ...[":path", "/", NAME, "v5.channel.k8s.io"],
    ...["authorization", "Bearer a~b"],
  ]);
});

test("requests without a token are unchanged, and an existing header wins", () => {
  const plain = [":path", "/", NAME, "v5.channel.k8s.io"];
  expect(withProtocolToken(plain)).toBe(plain);
  expect(withProtocolToken(["authorization", "Bearer x", NAME, bearer("y")])).toEqual([
    "authorization",
    "Bearer x",
  ]);
});

test("malformed or multiple tokens authenticate no user", () => {
  for (const protocols of [
    "base64url.bearer.authorization.k8s.io.=!",
    `${bearer("a")}, ${bearer("b")}`,
    "base64url.bearer.authorization.k8s.io.",
  ])
    expect(withProtocolToken([NAME, protocols])).toEqual(["authorization", "Bearer invalid"]);
});
