// A case of refusals.test.ts for every run, and settings that must reach a worker and a kind node.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { TestNetwork } from "../support/hosts.ts";
import { cases } from "../support/refusals/cases.ts";
import { runCase } from "../support/refusals/run.ts";
import { Site } from "../support/refusals/ways.ts";

const KIND_CONFIG = `kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
kubeadmConfigPatches:
  - |
    kind: ClusterConfiguration
    etcd: { local: { extraArgs: [{ name: cipher-suites, value: TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 }] } }`;

describe.skipIf(lacks(...containers, "kubectl", "slirp4netns", "openssl"))("on a machine", () => {
  let network: TestNetwork;
  beforeAll(async () => {
    network = await TestNetwork.create();
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  test("doctor, the dry run and the start refuse stored policies without nftables", () =>
    runCase(network, cases.policies[0]!, "named"));

  test("a worker takes over the cluster's settings, and keeps its pods", async () => {
    await using site = await Site.boot(network, "worker");
    await site.create();
    const node = site.host.name;
    const pod = "kubectl get pod app -o jsonpath={.status.containerStatuses[0].containerID}";
    const before =
      await site.withKubectl(`kubectl run app --image kubun.dev/bun --image-pull-policy IfNotPresent \\
        --overrides '{"spec":{"nodeName":"${node}","runtimeClassName":"bun"}}' -- -e 'await Bun.sleep(1e7)' >&2
      kubectl wait pod/app --for=condition=Ready --timeout=3m >&2; ${pod}`);
    const change = await site.server!.sh(
      "kubun up --name dev --detach --kubelet-arg max-pods=77 2>&1",
    );
    expect(change).not.toContain("kubun down");
    await eventually(async () =>
      expect(
        await site.withKubectl(`kubectl get node ${node} -o jsonpath={.status.capacity.pods}`),
      ).toBe("77"),
    );
    expect(await site.withKubectl(pod)).toBe(before);
  });

  test("the etcd of a kind cluster enforces the cipher suites of its configuration", async () => {
    await using site = await Site.boot(network, "kind");
    await site.ok(`cat >kind.yaml <<END\n${KIND_CONFIG}\nEND`);
    await site.create("--config kind.yaml");
    const pki = "/etc/kubernetes/pki/etcd/healthcheck-client";
    const handshake = (suite: string) =>
      site.run(`kubun hosts exec --name dev dev-control-plane -- openssl s_client -connect 127.0.0.1:2379 \\
        -tls1_2 -cipher ${suite} -cert ${pki}.crt -key ${pki}.key </dev/null`);
    expect(await handshake("ECDHE-RSA-AES128-GCM-SHA256")).toMatchObject({ code: 0 });
    expect((await handshake("ECDHE-RSA-AES256-GCM-SHA384")).stdout).toContain("handshake failure");
  });
});
