import { expect, test } from "bun:test";
import { create } from "@bufbuild/protobuf";
import { PodSandboxConfigSchema } from "../../rpc/gen/cri/runtime_pb.ts";
import { capabilitiesOf } from "./capabilities.ts";
import { addNetwork } from "./invoke.ts";

/** The runtimeConfig that a plugin with these capabilities gets for a pod with this limit. */
async function offered(capabilities: Record<string, boolean>, egress: string): Promise<unknown> {
  const pod = create(PodSandboxConfigSchema, {
    annotations: { "kubernetes.io/egress-bandwidth": egress },
    linux: { cgroupParent: "/p" },
  });
  let seen: unknown;
  const plugin = async ({ config }: { config: Record<string, unknown> }) => {
    seen = config.runtimeConfig;
    return undefined;
  };
  const target = {
    containerId: "c",
    netns: "",
    ifName: "eth0",
    args: {},
    portMappings: [],
    inProcessPlugins: new Map([["x", plugin]]),
  };
  await addNetwork(
    { cniVersion: "1.0.0", name: "n", plugins: [{ type: "x", capabilities }] },
    { ...target, capabilities: capabilitiesOf(pod) },
    [],
  );
  return seen;
}

test("a plugin gets the capabilities that it declares and the pod has", async () => {
  expect(
    await offered({ bandwidth: true, cgroupPath: true, dns: true, portMappings: true }, "1M"),
  ).toEqual({
    bandwidth: { egressRate: 1_000_000, egressBurst: 2 ** 32 - 1 },
    cgroupPath: "/p",
  });
});

test("an invalid bandwidth matters only if a plugin would enforce it", async () => {
  await expect(offered({ bandwidth: true }, "5")).rejects.toThrow("not between 1k and 1P");
  expect(await offered({ bandwidth: false }, "5")).toBeUndefined();
});
