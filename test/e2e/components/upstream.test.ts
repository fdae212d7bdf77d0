// Replaces each of kubun's components in turn with upstream's, with the same flags. The results
// must be the same.
//
// @slow-peers upstream
// @slow-variants containerd
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { ComponentCluster } from "../support/components.ts";
import { runMix } from "../support/mix.ts";
import { keepKernelParameters, upstream, upstreamProgram } from "../support/upstream.ts";

interface Row {
  title: string;
  component: string;
  flags?: Record<string, string | undefined>;
}

const rows: Row[] = [
  { title: "kube-scheduler", component: "kube-scheduler" },
  {
    title: "kube-controller-manager, with an account for each controller,",
    component: "kube-controller-manager",
  },
  {
    title: "kube-controller-manager, with its own rights alone,",
    component: "kube-controller-manager",
    flags: { "use-service-account-credentials": "false" },
  },
  {
    title: "kube-apiserver",
    component: "kube-apiserver",
    flags: { "kubelet-preferred-address-types": "InternalIP" },
  },
  {
    title: "kubelet",
    component: "kubelet",
    flags: { "pod-logs-dir": undefined, "fail-cgroupv1": "false", "fail-swap-on": "false" },
  },
];

const programs = [...new Set(rows.map((row) => row.component))].map(upstreamProgram);

describe.skipIf(
  lacks(
    ["KUBUN_UPSTREAM, or npm run test:all", isExhaustive || Boolean(process.env.KUBUN_UPSTREAM)],
    ...programs,
  ),
)("upstream's components in a cluster of ours", () => {
  let cluster: ComponentCluster;
  beforeAll(async () => {
    cluster = await ComponentCluster.start({ store: "kubun", kubeletCertificate: false });
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test("kubun's components do the work, each controller with no more permissions than upstream's", async () => {
    await runMix(cluster, "mix");
    expect(
      /^.*forbidden.*$/im.exec(cluster.process("kube-controller-manager").log())?.[0],
    ).toBeUndefined();
  });

  for (const [i, { title, component, flags }] of rows.entries())
    test(`${title} does the same`, async () => {
      using _ = keepKernelParameters();
      try {
        await cluster.replace(component, upstream(component), flags);
        await runMix(cluster, `mix-${i}`);
      } catch (error) {
        throw new Error(`${(error as Error).message}\n${cluster.logs()}`);
      } finally {
        await cluster.restore(component);
      }
    });
});
