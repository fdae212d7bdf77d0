import { expect, test } from "bun:test";
import type { OciSpec } from "./types.ts";
import { specWithoutCgroups } from "./without-cgroups.ts";

const names = ["CAP_CHOWN", "CAP_MKNOD"];

const specOf = (allowsDevices: boolean): OciSpec => ({
  ociVersion: "1.0.2",
  process: {
    user: { uid: 0, gid: 0 },
    args: ["sh"],
    env: [],
    cwd: "/",
    capabilities: { bounding: names, effective: names, permitted: names, ambient: names },
  },
  root: { path: "/rootfs" },
  mounts: [{ destination: "/sys/fs/cgroup", type: "cgroup", source: "cgroup", options: ["rw"] }],
  linux: {
    namespaces: allowsDevices ? [] : [{ type: "cgroup" }],
    cgroupsPath: "/kubun-1/pod/a",
    resources: { memory: { limit: 1 }, devices: [{ allow: allowsDevices, access: "rwm" }] },
  },
});

test.each([true, false])("a container gets no cgroup, but a cgroup namespace", (isPrivileged) => {
  const { linux, mounts } = specWithoutCgroups(specOf(isPrivileged));
  expect(linux).toEqual({
    namespaces: [{ type: "cgroup" }],
    resources: { devices: [{ allow: isPrivileged, access: "rwm" }] },
  });
  expect(mounts).toMatchObject([{ type: "tmpfs", source: "/kubun-1/pod/a" }]);
});

test("only a container that may open all devices keeps CAP_MKNOD", () => {
  const setsOf = (isPrivileged: boolean) =>
    Object.values(specWithoutCgroups(specOf(isPrivileged)).process.capabilities!);
  expect(setsOf(true)).toEqual(Array(4).fill(names));
  expect(setsOf(false)).toEqual(Array(4).fill(["CAP_CHOWN"]));
});
