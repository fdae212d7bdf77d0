import { expect, test } from "bun:test";
import { GATEWAY_SERVICE_LABEL } from "../api/rules/well-known.ts";
import { INGRESS_CONTROLLER, type Listener, type PortClaim } from "../network/model/ports.ts";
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

/** `owner` has every port that is claimed. */
function sharedWith(owner?: string) {
  const seen = { claims: [] as (readonly PortClaim[])[], listeners: [] as Listener[], warnings: 0 };
  const shared = new SharedPorts(
    {
      claim(_, claims) {
        seen.claims.push(claims);
        return new Map(owner ? claims.map((claim) => [claim, owner]) : []);
      },
      listen: (_, listeners) => void seen.listeners.push(...listeners),
      listeners: () => seen.listeners,
    },
    () => void seen.warnings++,
  );
  return { shared, seen };
}

const balancer = (labels: Record<string, string> = {}) => ({
  ...service("web", { clusterIP: "10.96.0.1", ports: [{ port: 80 }] }),
  metadata: { name: "web", labels },
  status: { loadBalancer: { ingress: [{ ip: "127.0.0.9" }, { ip: "203.0.113.77" }, {}] } },
});

test("a load balancer IP is claimed, and can be refused, only if it is the machine's", () => {
  const { shared, seen } = sharedWith("the API server");
  shared.set("web", balancer());
  shared.syncClaims();
  expect(seen.claims).toEqual([[{ protocol: "tcp", port: 80, address: "127.0.0.9" }]]);
  const [port] = servicePorts(balancer(), [], { node: "n1" }, "IPv4");
  expect(shared.withoutConflicts("web", port!).loadBalancerVIPs).toEqual(["203.0.113.77"]);
});

const ofGateway: Record<string, string> = { [GATEWAY_SERVICE_LABEL]: "" };

test.each<[Record<string, string>, string, number]>([
  [ofGateway, INGRESS_CONTROLLER, 0],
  [ofGateway, "the API server", 1],
  [{}, INGRESS_CONTROLLER, 1],
])(
  "a Service with the labels %j that loses a port to %s gets %d Events",
  (labels, owner, count) => {
    const { shared, seen } = sharedWith(owner);
    shared.set("web", balancer(ofGateway));
    shared.set("web", balancer(labels));
    shared.syncClaims();
    expect(seen.warnings).toBe(count);
  },
);

test("ports are claimed again only after a change that can matter", () => {
  const { shared, seen } = sharedWith();
  const listen = () => shared.setSockets([{ ip: "0.0.0.0", protocol: "tcp", port: 30080 }]);
  const steps = [() => {}, listen, () => shared.set("web", balancer()), () => {}, listen];
  const counts = steps.map((step) => {
    step();
    shared.syncClaims();
    return seen.claims.splice(0).length;
  });
  expect(counts).toEqual([1, 0, 1, 0, 1]);
  expect(seen.listeners[0]).toMatchObject({ port: 30080, access: "relayed", yields: true });
});
