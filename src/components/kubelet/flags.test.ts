import { expect, test } from "bun:test";
import { expandConfig } from "../model/arguments.ts";
import { configureKubelet, kubeletFlags } from "./flags.ts";

test("an allowed sysctl is checked against the cluster's version before anything starts", async () => {
  const args = ["allowed-unsafe-sysctls=kernel.domainname"];
  await expect(configureKubelet(args, {}, () => {})).rejects.toThrow("not known to be namespaced");
  const { options } = await configureKubelet(args, { kubernetesVersion: "1.38" }, () => {});
  expect(options.allowedUnsafeSysctls).toEqual(["kernel.domainname"]);
});

async function configured(config: object, ...args: string[]) {
  const warnings: string[] = [];
  const warn = (warning: string): void => void warnings.push(warning);
  const { options } = await configureKubelet(
    await expandConfig(kubeletFlags, args, config, warn),
    {},
    warn,
  );
  return { ...options, warnings };
}

test.each<[object, object]>([
  [
    { kubeAPIQPS: 5, kubeAPIBurst: 7 },
    { kubeApiQps: 5, kubeApiBurst: 7 },
  ],
  [
    { nodeStatusUpdateFrequency: "4s" },
    { nodeStatusUpdateFrequency: 4000, nodeStatusReportFrequency: 4000 },
  ],
  [
    { nodeStatusUpdateFrequency: "4s", nodeStatusReportFrequency: "1m" },
    { nodeStatusReportFrequency: 60_000 },
  ],
  [
    { mergeDefaultEvictionSettings: true, evictionHard: { "memory.available": "1Gi" } },
    { evictionHard: { "memory.available": "1Gi", "nodefs.available": "10%" } },
  ],
  [{ evictionHard: {} }, { evictionHard: { "memory.available": "0%" } }],
  [{ evictionHard: { "containerfs.available": "1Gi" } }, {}],
  [{ enforceNodeAllocatable: [] }, { enforceNodeAllocatable: [] }],
  [{ resolvConf: "" }, { resolvConf: "" }],
  [
    { staticPodURLHeader: { a: ["1", "2"] } },
    {
      staticPodURLHeader: [
        ["a", "1"],
        ["a", "2"],
      ],
    },
  ],
  [{ crashLoopBackOff: { maxContainerRestartPeriod: "2s" } }, { maxContainerRestartPeriod: 2000 }],
  [{ userNamespaces: { idsPerPod: 131_072 } }, { idsPerPod: 131_072 }],
  [
    { nodeLeaseDurationSeconds: 0, volumeStatsAggPeriod: "-1s" },
    { nodeLeaseDurationSeconds: 40, volumeStatsAggPeriod: -1000 },
  ],
  [{ iptablesDropBit: 15, hairpinMode: "hairpin-veth", runOnce: false }, {}],
])("the KubeletConfiguration %j means %j", async (config, expected) => {
  expect(await configured(config)).toMatchObject({ ...expected, warnings: [] });
});

test("readOnlyPort stays closed, with a warning", async () => {
  expect((await configured({ readOnlyPort: 10_255 })).warnings).toEqual([
    expect.stringContaining("the port stays closed"),
  ]);
});

test.each(["maximum-dead-containers=5", "system-cgroups=/system", "cgroups-per-qos=false"])(
  "--%s is ignored, with a warning",
  async (argument) => {
    const [name] = argument.split("=");
    expect((await configured({}, argument)).warnings).toEqual([
      expect.stringContaining(`--${name} is ignored: `),
    ]);
  },
);

test("--enforce-node-allocatable combines when it is repeated", async () => {
  const levels = ["pods", "kube-reserved"];
  const args = levels.map((level) => `enforce-node-allocatable=${level}`);
  expect(await configured({}, ...args)).toMatchObject({ enforceNodeAllocatable: levels });
});
