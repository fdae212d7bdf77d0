// The part of policies.test.ts about flow logs: suggested policies let a recorded workload run, and
// deny a connection that was not recorded.
import { expect } from "bun:test";
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import type * as networkingV1 from "../../../src/api/gen/networking/v1.ts";
import { nthAddressInCidr } from "../../../src/api/rules/ip.ts";
import type { ModelPod } from "../../../src/calico/felix/testing/reference.ts";
import { stagedKinds } from "../../../src/calico/flow-logs/staged.ts";
import { endpointText, portText, reasonText } from "../../../src/client/flow-text.ts";
import type { HttpTransport } from "../../../src/client/http.ts";
import { defaultConfig } from "../../../src/client/kubeconfig.ts";
import { collection, networkPolicies, services } from "../../../src/client/resources.ts";
import { ListFlowsRequest_Filter as Filter, servicesOf } from "../../../src/client/services.ts";
import type { Target } from "../testdata/policy-pod.ts";
import { program, type TestCluster, until } from "./cluster.ts";

type Connect = (from: ModelPod, targets: readonly Target[], patience: number) => Promise<boolean[]>;
type Attempt = readonly [from: ModelPod, target: Target];

const tcp = (ip: string, port: number): Target => ({ ip, protocol: "TCP", port });
const roleBindings = collection(
  "rbac.authorization.k8s.io",
  "v1",
  "rolebindings",
  "RoleBinding",
  "Namespaced",
);

/**
 * @param pods a and b of the namespaces x and y, in this order: x/a and y/b share a node, and x/b
 *   and y/a the other
 */
export async function checkFlowLogs(
  cluster: TestCluster,
  api: HttpTransport,
  pods: readonly ModelPod[],
  connect: Connect,
  network: string,
): Promise<void> {
  const [xa, xb, ya, yb] = pods as [ModelPod, ModelPod, ModelPod, ModelPod];
  const config = await defaultConfig(cluster.kubeconfig);
  using admin = servicesOf(config);
  const flowsOf = async (verdict: Filter) =>
    (await admin.flows.listFlows({ namespace: "x", verdict })).flows.map(
      (flow) =>
        `${endpointText(flow.source)} ${endpointText(flow.destination)} ${portText(flow)}: ${reasonText(flow.verdict)}`,
    );
  const logged = async (verdict: Filter, lines: readonly string[]) => {
    let found: string[] = [];
    await until("flows in the log", async () => {
      found = await flowsOf(verdict);
      return lines.every((line) => found.includes(line));
    }).catch(() => expect(found).toEqual(expect.arrayContaining([...lines])));
  };
  const outcomes = (attempts: readonly Attempt[], patience: number) =>
    Promise.all(
      attempts.map(async ([from, target]) => (await connect(from, [target], patience))[0]),
    );

  const spec = { selector: { app: "b" }, ports: [{ port: 8080, targetPort: 80 }] };
  const service = await api.create<coreV1.Service>(
    { ...services, namespace: "x" },
    { metadata: { name: "b" }, spec },
  );
  const recorded: Attempt[] = [
    [xa, tcp(service.spec.clusterIP!, 8080)],
    [xa, { ip: yb.ip, protocol: "UDP", port: 81 }],
    [ya, tcp(xa.ip, 81)],
    [xa, tcp(nthAddressInCidr(cluster.state.serviceCidr, 10), 53)],
    [xb, tcp(nthAddressInCidr(cluster.state.serviceCidr, 10), 53)],
    [xb, tcp(nthAddressInCidr(cluster.state.serviceCidr, 1), 443)],
  ];
  const others: Attempt[] = [
    [xa, tcp(xb.ip, 81)],
    [xb, tcp(xa.ip, 81)],
    [yb, tcp(xa.ip, 81)],
  ];

  // Where Calico's CRDs exist, a staged policy denies everything, and must stop nothing.
  const staged = {
    ...stagedKinds.find(({ kind }) => kind === "StagedKubernetesNetworkPolicy")!,
    namespace: "x",
  };
  const denyAll = {
    metadata: { name: "lock" },
    spec: { podSelector: {}, policyTypes: ["Ingress", "Egress"] },
  };
  if (network === "calico") await api.create(staged, denyAll);

  expect((await admin.flows.listFlows({})).nodes.map((node) => node.problem)).toEqual(["", ""]);
  const command = [
    ...program,
    "flows",
    "-f",
    "--verdict=denied",
    "--kubeconfig",
    cluster.kubeconfig,
  ];
  await using follower = Bun.spawn(command, { stdout: "pipe", stderr: "ignore" });
  await until("the workload to run", async () =>
    (await outcomes(recorded, 2_000).catch(() => [false])).every(Boolean),
  );
  const open = [
    "x/a x/b TCP/80",
    "x/a y/b UDP/81",
    "y/a x/a TCP/81",
    "x/a kube-system/kube-dns TCP/53",
    "x/b kube-system/kube-dns TCP/53",
  ];
  await logged(
    Filter.ALLOWED,
    open.map((flow) => `${flow}: no policy applies`),
  );
  await until("the flow to the API server", async () =>
    (await flowsOf(Filter.ALLOWED)).some((line) => /^x\/b \d/.test(line)),
  );

  expect((await flowsOf(Filter.STAGED)).includes("x/a x/b TCP/80: no policy applies")).toBe(
    network === "calico",
  );

  const suggested = await cluster.kubun(["flows", "--suggest", "x", "-o", "json"]);
  expect(suggested.code, suggested.stderr).toBe(0);
  const { items } = JSON.parse(suggested.stdout) as { items: networkingV1.NetworkPolicy[] };
  expect(items.map((policy) => policy.metadata.name)).toEqual([
    "default-deny",
    "allow-a",
    "allow-b",
  ]);
  // In this order, the denials below show that all three are enforced.
  for (const policy of items.toReversed())
    await api.create({ ...networkPolicies, namespace: "x" }, policy);
  await until(
    "connections that were not recorded to fail",
    async () => !(await outcomes(others, 500)).some(Boolean),
  );
  expect(await outcomes(recorded, 20_000)).toEqual(recorded.map(() => true));
  await outcomes(others, 100);
  await logged(Filter.DENIED, [
    "x/a x/b TCP/81: no egress rule of NetworkPolicy x/allow-a, NetworkPolicy x/default-deny matches",
    "y/b x/a TCP/81: no ingress rule of NetworkPolicy x/allow-a, NetworkPolicy x/default-deny matches",
  ]);
  await logged(Filter.ALLOWED, ["y/a x/a TCP/81: NetworkPolicy x/allow-a spec.ingress[0]"]);
  let followed = "";
  for await (const text of follower.stdout
    .pipeThrough(new TextDecoderStream())
    .values({ preventCancel: true })) {
    followed += text;
    if (followed.includes("y/b")) break;
  }
  expect(followed).toMatch(/y\/b +x\/a +TCP\/81 +\d+ +denied/);
  for (const { metadata } of items)
    await api.delete({ ...networkPolicies, namespace: "x", name: metadata.name! });

  const binding = {
    metadata: { name: "dev" },
    roleRef: { kind: "ClusterRole", name: "view" },
    subjects: [{ kind: "User", name: "dev" }],
  };
  await api.create({ ...roleBindings, namespace: "y" }, binding);
  using viewer = servicesOf({ ...config, impersonate: { user: "dev" } });
  const { flows } = await until("the viewer's flows", () =>
    viewer.flows.listFlows({ namespace: "y" }).catch(() => undefined),
  );
  expect(
    new Set(
      flows.map(({ source, destination }) =>
        [source!.namespace, destination!.namespace].includes("y"),
      ),
    ),
  ).toEqual(new Set([true]));
  for (const namespace of ["x", ""])
    await expect(viewer.flows.listFlows({ namespace })).rejects.toThrow("forbidden");
}
