// The tasks of Calico's manual that protect workloads.
//
// @long
// @reads src/calico src/components/calico/ src/cmd/components/calico src/cmd/tools/calicoctl/
import { expect } from "bun:test";
import { until } from "../../testing/until.ts";
import { calico } from "../testing/lab.ts";
import { allowPort, expectTraffic, failureOf, howTo, policy } from "./testing.ts";

const selector = "app == 'web'";

howTo("deny by default, and then allow one client", async ({ lab, web, client, outside }) => {
  await lab.apply(policy("deny", { selector: "has(app)", types: ["Ingress", "Egress"] }));
  await expectTraffic({
    closed: [
      [client, web],
      [web, outside],
    ],
  });
  await lab.apply(
    calico("NetworkPolicy", "web", {
      selector,
      ingress: [allowPort(80, { selector: "app == 'client'" })],
    }),
    calico("NetworkPolicy", "client", {
      selector: "app == 'client'",
      egress: [{ action: "Allow" }],
    }),
  );
  await expectTraffic({
    open: [[client, web]],
    closed: [
      [client, web, 81],
      [outside, web],
    ],
  });
});

howTo("put a security team's tier before the others", async ({ lab, web, client, outside }) => {
  const guard = policy("guard", {
    tier: "security",
    selector,
    ingress: [{ action: "Deny", source: { nets: ["192.0.2.3/32"] } }, { action: "Pass" }],
  });
  expect(await failureOf(lab.apply(guard))).toContain("tier security does not exist");
  await lab.apply(
    calico("Tier", "security", { order: 100 }),
    guard,
    policy("web", { selector, ingress: [allowPort(80)] }),
  );
  await expectTraffic({
    open: [[client, web]],
    closed: [
      [outside, web],
      [client, web, 81],
    ],
  });
  expect(await failureOf(lab.calicoctl("delete tier security"))).toContain("non-empty tier");
});

howTo(
  "apply a policy with kubectl, after its tier",
  async ({ lab, web, client }) => {
    const early = policy("early", { tier: "later", selector, ingress: [allowPort(81)] });
    expect(await failureOf(lab.kubectl("apply -f -", early))).toContain(
      "tier later does not exist",
    );
    await lab.kubectl("apply -f -", calico("Tier", "later", { order: 100 }));
    await lab.kubectl("apply -f -", early);
    await expectTraffic({ open: [[client, web, 81]], closed: [[client, web]] });
  },
  ["kubernetes"],
);

howTo(
  "name external networks with a network set, and edit it",
  async ({ lab, web, client, outside }) => {
    await lab.apply(
      calico(
        "GlobalNetworkSet",
        "partners",
        { nets: ["192.0.2.3/32"] },
        { labels: { partner: "a" } },
      ),
      policy("web", { selector, ingress: [allowPort(80, { selector: "has(partner)" })] }),
    );
    await expectTraffic({ open: [[outside, web]], closed: [[client, web]] });
    await lab.apply(calico("GlobalNetworkSet", "partners", { nets: ["192.0.2.3/32"] }));
    const set = JSON.parse(await lab.calicoctl("get globalnetworkset partners -o json"));
    expect(set.metadata.labels).toEqual({ partner: "a" });
    delete set.metadata.labels;
    await lab.apply(set);
    await expectTraffic({ closed: [[outside, web]] });
  },
);

howTo("allow only ping", async ({ lab, web, client }) => {
  await lab.apply(
    policy("ping", {
      selector,
      ingress: [{ action: "Allow", protocol: "ICMP", icmp: { type: 8 } }],
    }),
  );
  await expectTraffic({ closed: [[client, web]] });
  await until("a ping", () => lab.two.pings("client", web.address));
});

howTo("stage a policy, and then enforce it", async ({ lab, web, client }) => {
  const spec = { selector, order: 1, ingress: [{ action: "Deny" }] };
  await lab.apply(
    calico("StagedGlobalNetworkPolicy", "close", spec),
    policy("web", { selector, ingress: [allowPort(80)] }),
  );
  await expectTraffic({ open: [[client, web]], closed: [[client, web, 81]] });
  await lab.apply(policy("close", spec));
  await expectTraffic({ closed: [[client, web]] });
});

howTo(
  "select clients by namespace and by ServiceAccount",
  async ({ lab, web, client }) => {
    await lab.kubectl("create namespace shop");
    await lab.kubectl("create serviceaccount till -n shop");
    const till = await lab.addWorkload(lab.two, "till", {
      namespace: "shop",
      serviceAccountName: "till",
    });
    await lab.apply(
      policy("web", {
        selector,
        ingress: [
          allowPort(80, { namespaceSelector: "projectcalico.org/name == 'shop'" }),
          allowPort(81, { serviceAccounts: { names: ["default"] } }),
        ],
      }),
    );
    await expectTraffic({
      open: [
        [till, web],
        [client, web, 81],
      ],
      closed: [
        [client, web],
        [till, web, 81],
      ],
    });
  },
  ["kubernetes"],
);

howTo(
  "allow egress to a Service",
  async ({ lab, web, client, outside }) => {
    await lab.kubectl("create -f -", {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { name: "web", labels: { "kubernetes.io/service-name": "web" } },
      addressType: "IPv4",
      endpoints: [{ addresses: [web.address] }],
      ports: [{ port: 80 }],
    });
    await lab.apply(
      policy("client", {
        selector: "app == 'client'",
        egress: [
          { action: "Allow", destination: { services: { name: "web", namespace: "default" } } },
        ],
      }),
    );
    await expectTraffic({
      open: [[client, web]],
      closed: [
        [client, web, 81],
        [client, outside],
      ],
    });
  },
  ["kubernetes"],
);

howTo(
  "rules for HTTP methods, and the eBPF data plane, are refused",
  async ({ lab, web, client }) => {
    const http = policy("web", {
      selector,
      ingress: [{ action: "Allow", http: { methods: ["GET"] } }],
    });
    expect(await failureOf(lab.apply(http))).toContain("kubun does not support");
    expect(
      await failureOf(lab.patch("felixconfiguration default", { bpfEnabled: true })),
    ).toContain("eBPF");
    await expectTraffic({ open: [[client, web]] });
  },
);

howTo("reuse an address while the node is down", async ({ lab, web, host, outside }) => {
  await lab.apply(
    policy("web", { selector, ingress: [allowPort(80)] }),
    policy("next", { selector: "app == 'next'", ingress: [allowPort(81)] }),
  );
  await expectTraffic({ open: [[outside, web]], closed: [[outside, web, 81]] });
  await lab.killNode(lab.one);
  // On Kubernetes, the old pod still has the address in its status.
  await lab.cni(lab.one, "DEL", "web");
  const next = await lab.addWorkload(lab.one, "next", { ip: web.address });
  expect(next.address).toBe(web.address);
  await expectTraffic({
    closed: [
      [outside, next],
      [next, outside],
      [next, host],
    ],
  });
  await lab.startNode(lab.one);
  await expectTraffic({
    open: [
      [outside, next, 81],
      [next, outside],
    ],
    closed: [[outside, next]],
  });
});
