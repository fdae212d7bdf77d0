import { expect, test } from "bun:test";
import { FlowEnd_Kind, FlowSchema } from "../../../rpc/gen/kubun/cluster/v1/flows_pb.ts";
import { create } from "../../../rpc/model/protobuf.ts";
import { suggestPolicies } from "./suggest.ts";

const pod = (workload: string, labels: Record<string, string>, namespace = "shop") => ({
  kind: FlowEnd_Kind.POD,
  ip: `ip of ${JSON.stringify(labels)}`,
  namespace,
  name: workload,
  workload,
  labels,
});
const flow = (
  source: object,
  destination: object,
  port: number,
  protocol = "TCP",
  allowed = true,
) => create(FlowSchema, { source, destination, port, protocol, verdict: { allowed } });

const web = (hash: string) =>
  pod("web", { app: "web", "pod-template-hash": hash, "app.kubernetes.io/version": hash });
const db = pod("db", { app: "db", "statefulset.kubernetes.io/pod-name": "db-0" }, "data");
const dns = {
  kind: FlowEnd_Kind.DNS,
  ip: "192.0.2.1",
  namespace: "kube-system",
  labels: { "k8s-app": "kube-dns" },
};
const outside = (ip: string) => ({ kind: FlowEnd_Kind.ADDRESS, ip });
const podsOf = (namespace: string, matchLabels: Record<string, string>) => ({
  namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": namespace } },
  podSelector: { matchLabels },
});
const port = (number: number, protocol: "TCP" | "UDP" = "TCP") => ({ protocol, port: number });

test("a workload gets one policy, by its stable labels, for the flows that were allowed", () => {
  const flows = [
    flow(web("1"), db, 5432),
    flow(web("2"), db, 5432),
    flow(web("2"), dns, 53, "UDP"),
    flow(web("2"), db, 22, "TCP", false),
    flow(outside("203.0.113.9"), web("1"), 80),
    flow(outside("2001:db8::9"), web("2"), 80),
  ];
  const { policies, warnings } = suggestPolicies(flows, "shop");
  expect(policies.map(({ metadata }) => metadata.name)).toEqual(["default-deny", "allow-web"]);
  expect(policies.map(({ spec }) => spec)).toEqual([
    { podSelector: {}, policyTypes: ["Ingress", "Egress"] },
    {
      podSelector: { matchLabels: { app: "web" } },
      policyTypes: ["Ingress", "Egress"],
      ingress: [
        {
          from: [{ ipBlock: { cidr: "203.0.113.9/32" } }, { ipBlock: { cidr: "2001:db8::9/128" } }],
          ports: [port(80)],
        },
      ],
      egress: [
        { to: [podsOf("kube-system", dns.labels)], ports: [port(53), port(53, "UDP")] },
        { to: [podsOf("data", { app: "db" })], ports: [port(5432)] },
      ],
    },
  ]);
  expect(warnings).toEqual([]);
  expect(suggestPolicies(flows.toReversed(), "shop").policies).toEqual(policies);
});

test("what a policy cannot express exactly is a warning", () => {
  expect(
    suggestPolicies([flow(web("1"), db, 0, "ICMP"), flow(pod("bare", {}), db, 5432)], "shop")
      .warnings,
  ).toEqual([
    "A NetworkPolicy cannot allow ICMP from shop/web to data/db.",
    "shop/bare has no stable labels, so its rules cover all pods of its namespace.",
  ]);
});

test("workloads of one name get policies of different names, and a bare Job is selected by its name", () => {
  const job = { "batch.kubernetes.io/job-name": "web" };
  const { policies } = suggestPolicies(
    [flow(web("1"), db, 1), flow(pod("web", { ...job, "controller-uid": "1" }), db, 2)],
    "shop",
  );
  expect(
    policies.slice(1).map(({ metadata, spec }) => [metadata.name, spec.podSelector?.matchLabels]),
  ).toEqual([
    ["allow-web", { app: "web" }],
    ["allow-web-2", job],
  ]);
});
