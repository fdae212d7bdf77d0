import { expect, test } from "bun:test";
import type * as networking from "../../api/gen/networking/v1.ts";
import { closedHosts } from "./closed-hosts.ts";

const CLIENT_CA = "nginx.ingress.kubernetes.io/auth-tls-secret";
const SNIPPET = "nginx.ingress.kubernetes.io/server-snippet";

const ingress = (host: string | undefined, ...keys: string[]): networking.Ingress => ({
  metadata: { annotations: Object.fromEntries(keys.map((key) => [key, "deny all;"])) },
  spec: { rules: [{ host }] },
});

test("the oldest Ingress with an unenforced restriction closes its hosts, and no others", () => {
  const first = ingress("a.test", CLIENT_CA);
  const served = [
    ingress("b.test"),
    first,
    ingress("a.test", SNIPPET),
    ingress(undefined, SNIPPET),
  ];
  const closed = closedHosts(served);
  expect([...closed.keys()]).toEqual(["a.test", ""]);
  expect(closed.get("a.test")).toMatchObject({
    ingress: first,
    unavailableReason: expect.stringContaining(CLIENT_CA),
  });
});

test.each([
  [[[CLIENT_CA], [CLIENT_CA]], true],
  [[[CLIENT_CA, SNIPPET]], false],
  [[[CLIENT_CA], [SNIPPET]], false],
  [[[SNIPPET], [CLIENT_CA]], false],
])("a host with the annotations %j allows ACME: %p", (annotations, allowsAcme) => {
  const closed = closedHosts(annotations.map((keys) => ingress("a.test", ...keys)));
  expect(closed.get("a.test")!.allowsAcme).toBe(allowsAcme);
});
