import { expect, test } from "bun:test";
import { addressesOf } from "./invoke.ts";
import { decodeError, decodeResult, decodeVersions } from "./replies.ts";

test.each([
  '{"interfaces":null,"ips":[{"address":"10.0.0.2/24","interface":null}],"dns":null}',
  '{"IPs":[{"Address":"10.0.0.2/24"}]}',
  '{"ips":null,"ip4":{"ip":"10.0.0.2/24"},"ip6":null}',
])("the pod's address is found in %s", (stdout) => {
  expect(addressesOf(decodeResult(stdout), "eth0")).toEqual(["10.0.0.2"]);
});

test("a result keeps the fields that only the next plugin reads", () => {
  const result = { interfaces: [{ name: "eth0", mtu: 1400 }], dns: { options: ["ndots:5"] } };
  expect<object>(decodeResult(JSON.stringify(result))).toEqual(result);
});

test("a field of the wrong type is an error, and null is absent", () => {
  expect(() => decodeResult('{"ips":[{"address":1}]}')).toThrow(
    "json: cannot unmarshal number into Go struct field IPConfig.ips.address of type string",
  );
  expect(decodeError('{"Code":11,"msg":"later","details":null}')).toEqual({
    code: 11,
    msg: "later",
  });
  expect(decodeVersions('{"supportedVersions":null}')).toEqual([]);
});
