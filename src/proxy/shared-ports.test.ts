import { expect, test } from "bun:test";
import type { Listener, PortClaim } from "../network/model/ports.ts";
import { servicePorts } from "./service-ports.ts";
import { SharedPorts } from "./shared-ports.ts";
import { service } from "./testing.ts";

test("a Service does without a port that another cluster holds, until that is released", () => {
  let isHeld = true;
  let claimed: readonly PortClaim[] = [];
  const warnings: string[] = [];
  const claim = (_: string, claims: readonly PortClaim[]) => {
    claimed = claims;
    return new Map(
      claims.filter((c) => isHeld && c.address !== "192.0.2.2").map((c) => [c, "other"]),
    );
  };
  const shared = new SharedPorts({ claim, listen() {}, listeners: () => [] }, (key) =>
    warnings.push(key),
  );
  const web = service("web", {
    clusterIP: "10.96.0.1",
    externalIPs: ["192.0.2.1", "192.0.2.2"],
    ports: [{ port: 80, nodePort: 30080 }],
  });
  const port = servicePorts(web, [], { node: "n1" }, "IPv4")[0]!;
  shared.set("web", web);
  shared.set("headless", service("headless", { ...web.spec, clusterIP: "None" }));
  shared.syncClaims();
  shared.syncClaims();
  expect(warnings).toEqual(["web", "web"]);
  expect(shared.withoutConflicts("web", port)).toMatchObject({
    nodePort: 0,
    externalIPs: ["192.0.2.2"],
  });
  isHeld = false;
  expect(shared.syncClaims()).toEqual(["web"]);
  expect(shared.withoutConflicts("web", port)).toEqual(port);
  shared.set("web", undefined);
  shared.syncClaims();
  expect(claimed).toEqual([]);
});

test("a Service loses an external IP's port to a machine that joins later", () => {
  const listeners: Listener[] = [];
  const claim = (_: string, claims: readonly PortClaim[]) =>
    new Map(listeners.map(({ owner }) => [claims[0]!, owner]));
  const shared = new SharedPorts({ claim, listen() {}, listeners: () => listeners }, () => {});
  const spec = { clusterIP: "10.96.0.1", externalIPs: ["192.0.2.2"], ports: [{ port: 10250 }] };
  shared.set("web", service("web", spec));
  expect(shared.syncClaims()).toEqual([]);
  listeners.push({ owner: "the kubelet", protocol: "tcp", port: 10250, address: "192.0.2.2/32" });
  expect(shared.syncClaims()).toEqual(["web"]);
});
