// No test here opens a connection.
import { expect, test } from "bun:test";
import { resolveNonLocalAddress, withCdnLoopHeader } from "./external.ts";

const choose = (addresses: string[], attempt = 0) =>
  resolveNonLocalAddress(async () => addresses, "name", attempt);

test.each([
  "127.0.0.1",
  "127.255.0.9",
  "0.0.0.0",
  "::1",
  "::",
  "::ffff:127.0.0.1",
  "::ffff:7f00:1",
  "169.254.0.1",
  "::ffff:169.254.0.1",
  "64:ff9b::a9fe:1",
  "fe80::1",
  "fe80::1%eth0",
  "fd00:ec2::1",
  "224.0.0.1",
  "127.1",
])("a name that resolves to %s is refused", (address) =>
  expect(choose([address])).rejects.toThrow("only loopback or link-local"),
);

test("each attempt takes the next permitted address", async () => {
  const addresses = ["127.0.0.1", "192.0.2.1", "2001:db8::1"];
  expect(await Promise.all([0, 1, 2].map((attempt) => choose(addresses, attempt)))).toEqual([
    "192.0.2.1",
    "2001:db8::1",
    "192.0.2.1",
  ]);
});

test("a request that keeps coming back is stopped", () => {
  let hops = 0;
  for (
    let headers = withCdnLoopHeader(["cdn-loop", "other"]);
    headers;
    headers = withCdnLoopHeader(headers)
  )
    hops++;
  expect(hops).toBe(8);
});
