import { expect, test } from "bun:test";
import { CgroupDriver } from "../../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import type { Cri } from "./client.ts";
import { cgroupDriverOf } from "./runtime-settings.ts";

function runtime(cgroupDriver: CgroupDriver | undefined, options?: object | null): Cri {
  const config = {
    containerd: { defaultRuntimeName: "runc", runtimes: { other: {}, runc: { options } } },
  };
  const runtimeConfig = async () => {
    if (cgroupDriver === undefined)
      throw new RpcError(Code.Unimplemented, "unknown method RuntimeConfig");
    return { linux: { cgroupDriver } };
  };
  const status = async () => ({
    info: options === undefined ? {} : { config: JSON.stringify(config) },
  });
  return { runtime: { runtimeConfig, status } } as unknown as Cri;
}

test("the cgroup driver comes from RuntimeConfig, then from containerd's configuration, then from the flag", async () => {
  expect(await cgroupDriverOf(runtime(CgroupDriver.SYSTEMD), "cgroupfs")).toBe("systemd");
  expect(await cgroupDriverOf(runtime(CgroupDriver.CGROUPFS), "systemd")).toBe("cgroupfs");
  expect(await cgroupDriverOf(runtime(undefined, { SystemdCgroup: true }), "cgroupfs")).toBe(
    "systemd",
  );
  expect(await cgroupDriverOf(runtime(undefined, null), "systemd")).toBe("cgroupfs");
  expect(await cgroupDriverOf(runtime(undefined), "systemd")).toBe("systemd");
});
