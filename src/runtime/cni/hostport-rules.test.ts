import { expect, test } from "bun:test";
import { parseAddress } from "../../api/rules/ip.ts";
import { parseHostPort, portsOf } from "./hostport-rules.ts";

const port = { hostPort: 80, containerPort: 80, protocol: "tcp" };

test("a host port on an address of the other IP family is not forwarded", () => {
  const ports = [undefined, "", "0.0.0.0", "192.0.2.1", "::", "::1"].map((hostIP) =>
    parseHostPort({ ...port, hostIP }),
  );
  const reaching = (pod: string) => portsOf(parseAddress(pod)!, ports).map((p) => ports.indexOf(p));
  expect(reaching("10.0.0.2")).toEqual([0, 1, 2, 3]);
  expect(reaching("fd00::2")).toEqual([0, 1, 4, 5]);
});

test.each([
  [{ hostIP: "127.0.0.1 counter" }, "invalid hostIP"],
  [{ hostIP: "fe80::1%eth0" }, "invalid hostIP"],
  [{ hostIP: "localhost" }, "invalid hostIP"],
  [{ protocol: "tcp counter" }, "invalid protocol"],
  [{ hostPort: "80 counter" as never }, "invalid hostPort"],
  [{ containerPort: 65536 }, "invalid containerPort"],
])("%j never reaches nftables", (fields, message) => {
  expect(() => parseHostPort({ ...port, ...fields })).toThrow(message);
});
