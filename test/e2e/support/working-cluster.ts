// Finds out from inside a cluster whether it works, without asking kubun.
import { shellQuote } from "../../../src/platform/shell-word.ts";

/** A command that applies the objects. */
export const apply = (...items: object[]): string =>
  `printf %s ${shellQuote(JSON.stringify({ apiVersion: "v1", kind: "List", items }))} | kubectl apply -f -`;

/** A Deployment and a Service that answer on port 80. */
export function webServer(name: string, cpu = "0"): object[] {
  const labels = { app: name };
  const container = {
    name: "box",
    image: "box:local",
    command: ["/busybox", "httpd", "-f", "-h", "/etc"],
    resources: { requests: { cpu }, limits: { memory: "64Mi" } },
  };
  const spec = {
    containers: [container],
    terminationGracePeriodSeconds: 0,
    tolerations: [{ key: "team", operator: "Exists" }],
  };
  return [
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: { name },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name },
      spec: { selector: labels, ports: [{ port: 80 }] },
    },
  ];
}

export const denyIngress = (namespace: string, matchLabels: object = {}): object => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "deny", namespace },
  spec: { podSelector: { matchLabels } },
});

/** A ValidatingAdmissionPolicy and its binding, both named `guard`. */
export function admissionPolicy(resources: string[], expression: string): object[] {
  const common = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name: "guard" } };
  const rule = {
    apiGroups: ["*"],
    apiVersions: ["*"],
    operations: ["CREATE", "UPDATE"],
    resources,
  };
  return [
    {
      ...common,
      kind: "ValidatingAdmissionPolicy",
      spec: { matchConstraints: { resourceRules: [rule] }, validations: [{ expression }] },
    },
    {
      ...common,
      kind: "ValidatingAdmissionPolicyBinding",
      spec: { policyName: "guard", validationActions: ["Deny"] },
    },
  ];
}

/** A script that starts a client, and a server that a NetworkPolicy closes. */
export const startWitnesses = (cluster: string): string => `mkdir box; cp $(command -v busybox) box
  kubun image build box -t box:local --name ${cluster}
  ${apply(...webServer("client"), ...webServer("closed"), denyIngress("default", { app: "closed" }))}
  kubectl rollout status deploy/client deploy/closed --timeout=100s`;

/** A script that succeeds if the Service answers by its name, and the closed one does not. */
export function reachesOnly(service: string): string {
  const get = (name: string): string =>
    `/busybox timeout 2 /busybox wget -qO- http://${name}.default.svc.cluster.local/hostname`;
  return `timeout 10 kubectl exec deploy/client -- /busybox sh -c '${get(service)} && ! ${get("closed")}'`;
}
