import { expect, test } from "bun:test";
import { Incoming } from "../http/incoming.ts";
import { forwardedHeaders, identityHeaders } from "./headers.ts";

test("each group and extra value gets a header, with an escaped name", () => {
  const user = {
    name: "zoë",
    uid: "7",
    groups: ["a", "b, c"],
    extra: { "example.com/scopes": ["x", "y"], "50%": ["z"] },
  };
  expect(identityHeaders(user)).toEqual([
    ["X-Remote-User", Buffer.from("zoë").toString("latin1")],
    ["X-Remote-Uid", "7"],
    ["X-Remote-Group", "a"],
    ["X-Remote-Group", "b, c"],
    ["X-Remote-Extra-example.com%2Fscopes", "x"],
    ["X-Remote-Extra-example.com%2Fscopes", "y"],
    ["X-Remote-Extra-50%25", "z"],
  ]);
});

test("identity and hop-by-hop headers are not forwarded", () => {
  const kept = ["accept", "application/json", "x-more", "1", "x-more", "2"];
  const dropped = [
    "x-remote-user",
    "x-remote-extra-a",
    "impersonate-user",
    "authorization",
    "host",
    "connection",
    "te",
    "upgrade",
  ];
  const fields = [
    ":method",
    "GET",
    ":path",
    "/",
    ...dropped.flatMap((name) => [name, "root"]),
    ...kept,
  ];
  expect(forwardedHeaders(new Incoming(fields, true)).flat()).toEqual(kept);
  const from = { address: "[::1]:4000", certificate: undefined, certificateError: undefined };
  expect(forwardedHeaders(new Incoming(fields, true, from)).at(-1)).toEqual([
    "x-forwarded-for",
    "::1",
  ]);
});
