// @needs linux
import { describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import {
  ContainerConfigSchema,
  LinuxContainerResourcesSchema,
  MountPropagation,
  NamespaceMode,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { signalNumber } from "../model/signals.ts";
import { pauseProgram } from "../sandbox/pause.ts";
import { capabilitySets } from "./capabilities.ts";
import { dropUnsupportedLimits, toOciResources } from "./resources.ts";
import { lastMessage, OciRuntime } from "./runtime.ts";
import { defaultProfile } from "./seccomp.ts";
import { commandLine, containerSpec, environment, type SpecInput } from "./spec.ts";
import { resolveUser } from "./user.ts";

const config = (init: MessageInitShape<typeof ContainerConfigSchema> = {}) =>
  create(ContainerConfigSchema, init);
const image = (entrypoint?: string[], cmd?: string[], env: string[] = []) => ({
  architecture: "amd64",
  os: "linux",
  config: { Entrypoint: entrypoint, Cmd: cmd, Env: env },
  rootfs: { type: "layers" as const, diff_ids: [] },
});

const input = (
  init: MessageInitShape<typeof ContainerConfigSchema> = {},
  more: Partial<SpecInput> = {},
): SpecInput => ({
  id: "c",
  config: config(init),
  image: image(["run"]),
  user: { uid: 0, gid: 0, groups: [0] },
  sandbox: {
    hostname: "pod",
    namespaces: { net: "/n/net", ipc: "/n/ipc", uts: "/n/uts" },
    shm: "/shm",
    resolvConf: "/s/resolv.conf",
    hostsFile: "/s/hosts",
    hostnameFile: "/s/hostname",
    privileged: false,
  },
  rootfs: "/rootfs",
  cgroupPath: "/pods/c",
  cgroupVersion: 1,
  devices: [],
  annotations: {},
  ...more,
});

describe("the command line", () => {
  test.each([
    [[], [], ["e"], ["c"], ["e", "c"]],
    [[], ["a"], ["e"], ["c"], ["e", "a"]],
    [["x"], [], ["e"], ["c"], ["x"]],
    [["x"], ["a"], ["e"], ["c"], ["x", "a"]],
    [[], [], undefined, ["c"], ["c"]],
    [[], [], [""], ["c"], ["c"]],
    [[], ["a"], [""], ["c"], ["a"]],
  ])(
    "command %j, args %j, entrypoint %j, cmd %j give %j",
    (command, args, entrypoint, cmd, expected) => {
      expect(commandLine(config({ command, args }), image(entrypoint, cmd))).toEqual(expected);
    },
  );
  test("nothing to run is an error", () => {
    expect(() => commandLine(config(), image())).toThrow("no command specified");
  });
});

test("the container's environment overrides the image's, and both override the defaults", () => {
  const value = (text: string) => new TextEncoder().encode(text);
  const envs = [
    { key: "A", value: value("own=1") },
    { key: "B", value: value("") },
  ];
  expect(
    environment(
      config({ envs, tty: true }),
      image(["e"], [], ["A=image", "PATH=/x", "broken"]),
      "h",
    ),
  ).toEqual(["PATH=/x", "TERM=xterm", "HOSTNAME=h", "A=own=1", "B="]);
});

describe("the configuration", () => {
  const destinations = (i: SpecInput) => containerSpec(i).mounts.map((m) => m.destination);
  test("a container's mount replaces the sandbox's, and parents come before children", () => {
    const mounts = ["/a/b/c", "/etc/hosts", "/a", "/dev/shm"].map((containerPath) => ({
      containerPath,
      hostPath: "/h",
    }));
    const found = destinations(input({ mounts }));
    for (const path of ["/etc/hosts", "/dev/shm"])
      expect(found.filter((d) => d === path).length).toBe(1);
    expect(found.indexOf("/a")).toBeLessThan(found.indexOf("/a/b/c"));
    expect(found).toContain("/etc/resolv.conf");
  });

  test("programs can run from an image volume, and from the host's /dev/shm", () => {
    const mounts = [{ containerPath: "/i", hostPath: "/h", readonly: true, image: { image: "i" } }];
    const all = containerSpec(input({ mounts })).mounts;
    const options = (path: string) => all.find((m) => m.destination === path)?.options;
    expect(options("/i")).toEqual(["rbind", "rprivate", "ro"]);
    expect(options("/dev/shm")).toEqual(["rbind", "rprivate", "rw"]);
  });

  test("propagation and access become mount options", () => {
    const mounts = [
      { containerPath: "/p", hostPath: "/h", readonly: true },
      {
        containerPath: "/s",
        hostPath: "/h",
        propagation: MountPropagation.PROPAGATION_HOST_TO_CONTAINER,
      },
      {
        containerPath: "/b",
        hostPath: "/h",
        propagation: MountPropagation.PROPAGATION_BIDIRECTIONAL,
      },
    ];
    const spec = containerSpec(input({ mounts }));
    const options = (path: string) => spec.mounts.find((m) => m.destination === path)?.options;
    expect([options("/p"), options("/s"), options("/b")]).toEqual([
      ["rbind", "rprivate", "ro"],
      ["rbind", "rslave", "rw"],
      ["rbind", "rshared", "rw"],
    ]);
    expect(spec.linux.rootfsPropagation).toBe("rshared");
  });

  const pid = (mode: NamespaceMode, more: Partial<SpecInput> = {}) =>
    containerSpec(
      input({ linux: { securityContext: { namespaceOptions: { pid: mode } } } }, more),
    ).linux.namespaces.find((n) => n.type === "pid");
  test("PID namespaces are the container's own, the pod's, another container's or the host's", () => {
    const shared = { ...input().sandbox, pausePid: 5 };
    expect(pid(NamespaceMode.CONTAINER)).toEqual({ type: "pid" });
    expect(pid(NamespaceMode.POD)).toEqual({ type: "pid" });
    expect(pid(NamespaceMode.POD, { sandbox: shared })).toEqual({
      type: "pid",
      path: "/proc/5/ns/pid",
    });
    expect(pid(NamespaceMode.TARGET, { pidTarget: 7 })).toEqual({
      type: "pid",
      path: "/proc/7/ns/pid",
    });
    expect(pid(NamespaceMode.NODE)).toBeUndefined();
  });

  test("an OOM score below the kernel's minimum is raised to it", () => {
    const linux = { resources: { oomScoreAdj: -997n } };
    expect(containerSpec(input({ linux })).process.oomScoreAdj).toBe(-997);
    expect(containerSpec(input({ linux }, { oomScoreFloor: 0 })).process.oomScoreAdj).toBe(0);
  });

  test("unset resources are omitted", () => {
    expect(containerSpec(input({ linux: { resources: {} } })).linux.resources).toEqual({
      devices: [{ allow: false, access: "rwm" }],
    });
    const some = {
      memoryLimitInBytes: 5n,
      cpuShares: 2n,
      cpuQuota: -1n,
      cpusetCpus: "0-1",
      unified: { "memory.high": "1" },
    };
    expect(containerSpec(input({ linux: { resources: some } })).linux.resources).toMatchObject({
      memory: { limit: 5, swap: undefined },
      cpu: { shares: 2, quota: -1, period: undefined, cpus: "0-1" },
      unified: { "memory.high": "1" },
    });
  });

  test("limits that no cgroup controller supports are omitted", () => {
    const requested = toOciResources(
      create(LinuxContainerResourcesSchema, {
        cpuShares: 2n,
        hugepageLimits: [{ pageSize: "2MB", limit: 0n }],
      }),
    );
    expect(dropUnsupportedLimits(requested, (name) => name !== "hugetlb")).toEqual({
      cpu: { shares: 2 },
    });
    expect(dropUnsupportedLimits(requested, () => true).hugepageLimits).toEqual([
      { pageSize: "2MB", limit: 0 },
    ]);
  });

  test("limits of a controller that the kernel lacks are left out", () => {
    const all = {
      cpu: { shares: 2, quota: 1000, cpus: "0" },
      memory: { limit: 1 },
      unified: { "memory.oom.group": "1" },
      devices: [],
    };
    const without = (missing: string) => dropUnsupportedLimits(all, (name) => name !== missing);
    expect(without("memory")).toEqual({ cpu: all.cpu, devices: [] });
    expect(without("cpu")).toEqual({ ...all, cpu: { cpus: "0" } });
    expect(without("cpuset")).toEqual({ ...all, cpu: { shares: 2, quota: 1000 } });
  });

  test("a privileged container stays in the host's cgroup namespace, and keeps the host's mount options", () => {
    const of = (privileged: boolean) => {
      const spec = containerSpec(
        input(
          { linux: { securityContext: { privileged } } },
          { cgroupVersion: 2, cgroupOptions: ["nsdelegate"] },
        ),
      );
      return [
        spec.linux.namespaces.some((n) => n.type === "cgroup"),
        spec.mounts.some((m) => m.options?.includes("nsdelegate")),
      ];
    };
    expect([of(false), of(true)]).toEqual([
      [true, false],
      [false, true],
    ]);
  });

  test("volumes at /etc and /dev hide no file of the sandbox, and /dev replaces the default mounts below it", () => {
    const mounts = ["/etc", "/dev/", "/etc//hosts"].map((containerPath) => ({
      containerPath,
      hostPath: "/v",
    }));
    expect(containerSpec(input({ mounts })).mounts.map((m) => m.destination)).toEqual([
      ...["/proc", "/sys", "/sys/fs/cgroup", "/etc", "/dev/"],
      ...["/dev/shm", "/etc/hostname", "/etc/resolv.conf", "/etc//hosts"],
    ]);
  });

  test("a user namespace gets an uncovered /proc if it asks for one, and the host's /sys on the host's network", () => {
    const sandbox = {
      ...input().sandbox,
      namespaces: { user: "/n/user" },
      users: { hostId: 65536, length: 65536 },
    };
    const spec = containerSpec(input({}, { sandbox }));
    expect(spec.linux.readonlyPaths).toEqual([]);
    expect(spec.mounts.find((m) => m.destination === "/sys")).toMatchObject({
      type: "bind",
      source: "/sys",
    });
  });

  test("host-wide /proc paths are read-only except in privileged containers", () => {
    const paths = (securityContext: object) =>
      containerSpec(input({ linux: { securityContext } })).linux.readonlyPaths;
    expect(paths({})).toContain("/proc/sys");
    expect(
      paths({ readonlyPaths: ["/tmp", "/proc/sys"] })!.filter(
        (p) => p === "/tmp" || p === "/proc/sys",
      ),
    ).toEqual(["/tmp", "/proc/sys"]);
    expect(paths({ privileged: true })).toBeUndefined();
  });

  test("a device is open for what was asked for and no more", () => {
    const device = { type: "c" as const, major: 1, minor: 5 };
    const devices = [
      { hostPath: "/dev/a", containerPath: "/dev/x", permissions: "r" },
      { hostPath: "/dev/d", containerPath: "/dev/dir", permissions: "rw" },
      { hostPath: "/dev/b", containerPath: "/dev/y" },
    ];
    const found = ["/dev/x", "/dev/dir/1", "/dev/y"].map((path) => ({ ...device, path }));
    const rules = containerSpec(input({ devices }, { devices: found })).linux.resources.devices!;
    expect(rules.filter((r) => r.allow).map((r) => r.access)).toEqual(["r", "rw", "rwm"]);
  });

  test("privileged containers have no masks and no filter", () => {
    const securityContext = {
      privileged: true,
      maskedPaths: ["/proc/kcore"],
      seccomp: { profileType: 0 },
    };
    const { linux } = containerSpec(input({ linux: { securityContext } }));
    expect([linux.maskedPaths, linux.seccomp]).toEqual([undefined, undefined]);
    expect(linux.resources.devices).toEqual([{ allow: true, access: "rwm" }]);
  });
});

describe("capabilities", () => {
  const all = new Set(["CAP_CHOWN", "CAP_NET_ADMIN", "CAP_KILL", "CAP_SYS_ADMIN"]);
  const none = { privileged: false, add: [], drop: [], ambient: [] };
  test.each([
    [none, ["CAP_CHOWN", "CAP_KILL"]],
    [{ ...none, add: ["NET_ADMIN"] }, ["CAP_CHOWN", "CAP_KILL", "CAP_NET_ADMIN"]],
    [{ ...none, drop: ["ALL"] }, []],
    [{ ...none, drop: ["ALL"], add: ["cap_kill"] }, ["CAP_KILL"]],
    [{ ...none, add: ["ALL"], drop: ["KILL"] }, ["CAP_CHOWN", "CAP_NET_ADMIN", "CAP_SYS_ADMIN"]],
    [{ ...none, add: ["KILL", "NET_ADMIN"], drop: ["KILL", "NET_ADMIN"] }, ["CAP_CHOWN"]],
    [{ ...none, privileged: true }, ["CAP_CHOWN", "CAP_KILL", "CAP_NET_ADMIN", "CAP_SYS_ADMIN"]],
    [{ ...none, add: ["SYS_TIME"] }, ["CAP_CHOWN", "CAP_KILL"]],
  ])("%j gives %j", (request, expected) => {
    expect(capabilitySets(request, all).effective).toEqual(expected);
  });
  test("an unknown one is an error", () => {
    expect(() => capabilitySets({ ...none, add: ["FLY"] }, all)).toThrow(
      'unknown capability "CAP_FLY"',
    );
  });
});

describe("users", () => {
  const passwd = "root:x:0:0::/:\napp:x:5:6::/:\n";
  const group = "root:x:0:\nstaff:x:6:\nextra:x:7:app,root\n";
  const ask = { supplementalGroups: [], mergeGroups: true };
  test.each([
    [{ ...ask }, { uid: 0, gid: 0, groups: [0, 7] }],
    [
      { ...ask, imageUser: "app" },
      { uid: 5, gid: 6, groups: [6, 7] },
    ],
    [
      { ...ask, imageUser: "app:extra" },
      { uid: 5, gid: 7, groups: [7] },
    ],
    [
      { ...ask, imageUser: "9:8" },
      { uid: 9, gid: 8, groups: [8] },
    ],
    [
      { ...ask, uid: 5, imageUser: "root" },
      { uid: 5, gid: 6, groups: [6, 7] },
    ],
    [
      { ...ask, uid: 5, gid: 1, mergeGroups: false, supplementalGroups: [3] },
      { uid: 5, gid: 1, groups: [1, 3] },
    ],
    [
      { ...ask, uid: 5, supplementalGroups: [3] },
      { uid: 5, gid: 6, groups: [3, 6, 7] },
    ],
    [
      { ...ask, username: "app" },
      { uid: 5, gid: 6, groups: [6, 7] },
    ],
  ])("%j is %j", (request, expected) => {
    expect(resolveUser(request, passwd, group)).toEqual(expected);
  });
  test("unknown names are errors", () => {
    expect(() => resolveUser({ ...ask, imageUser: "who" }, passwd, group)).toThrow(
      "unable to find user who: no matching entries in passwd file",
    );
    expect(() => resolveUser({ ...ask, imageUser: "app:who" }, passwd, group)).toThrow(
      "unable to find group who",
    );
  });
  test("no content of the files breaks the lookup", async () => {
    await fc.assert(
      fc.property(fc.string(), fc.string(), (p, g) => {
        const { uid, gid } = resolveUser({ ...ask, uid: 12 }, p, g);
        expect(uid).toBe(12);
        expect(gid).toBeGreaterThanOrEqual(0);
      }),
    );
  });
});

test("the filter lets namespaces be made only with CAP_SYS_ADMIN", () => {
  const names = (bounding: string[]) =>
    new Set(
      defaultProfile(bounding)
        .syscalls.filter((s) => s.action === "SCMP_ACT_ALLOW" && !s.args)
        .flatMap((s) => s.names),
    );
  expect([names([]).has("unshare"), names([]).has("read"), names([]).has("clone")]).toEqual([
    false,
    true,
    false,
  ]);
  expect([names(["CAP_SYS_ADMIN"]).has("unshare"), names(["CAP_SYS_ADMIN"]).has("clone")]).toEqual([
    true,
    true,
  ]);
});

test.each([
  ["SIGTERM", 15],
  ["term", 15],
  ["9", 9],
  ["SIGRTMIN+3", 37],
  ["RTMAX-1", 63],
  ["0", undefined],
  ["NOPE", undefined],
])("signal %s is %p", (name, number) => {
  expect(signalNumber(name)).toBe(number);
});

test.each([
  ["x64", 62, "6a00", "ebf9"],
  ["arm64", 183, "ff8300d1", "f9ffff17"],
])(
  "the pause program for %s is a static ELF file that loads all of itself",
  (arch, machine, first, last) => {
    const file = pauseProgram(arch);
    const u16 = (at: number): number => file.readUInt16LE(at);
    const u32 = (at: number): number => file.readUInt32LE(at);
    const u64 = (at: number): number => Number(file.readBigUInt64LE(at));
    expect(file.toString("latin1", 0, 7)).toBe("\x7fELF\x02\x01\x01");
    // e_type, e_machine, e_version, e_ehsize, e_phentsize and e_phnum.
    expect([u16(16), u16(18), u32(20), u16(52), u16(54), u16(56)]).toEqual([
      2,
      machine,
      1,
      64,
      56,
      1,
    ]);
    const segment = u64(32);
    const [offset, address, physical, ...sizes] = [8, 16, 24, 32, 40, 48].map((at) =>
      u64(segment + at),
    );
    // A PT_LOAD segment that can be read and executed, but not written.
    expect([u32(segment), u32(segment + 4), offset, physical]).toEqual([1, 5, 0, address]);
    expect(sizes).toEqual([file.length, file.length, 4096]);
    const code = file.toString("hex", u64(24) - address!);
    expect(code).toStartWith(first);
    expect(code).toEndWith(last);
  },
);

test("other architectures have no pause program", () => {
  expect(() => pauseProgram("mips")).toThrow("no pause program for mips");
});

test.skipIf(lacks(["an x64 or arm64 CPU", ["x64", "arm64"].includes(process.arch)]))(
  "the pause program sleeps until a signal",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-pause-"));
    try {
      writeFileSync(join(dir, "pause"), pauseProgram(), { mode: 0o755 });
      const child = Bun.spawn([join(dir, "pause")]);
      await until("it to sleep", () =>
        readFileSync(`/proc/${child.pid}/stat`, "utf8").includes("(pause) S"),
      );
      child.kill("SIGTERM");
      await child.exited;
      expect(child.signalCode).toBe("SIGTERM");
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
);

test("a runtime's error message is found in its log", () => {
  expect(
    lastMessage(
      'time="x" level=warning msg="first"\ntime="x" level=error msg="exec: \\"a\\": not found"\n',
    ),
  ).toBe('exec: "a": not found');
  expect(lastMessage("plain words\n")).toBe("plain words");
  expect(lastMessage("")).toBe("");
});

test("the default seccomp profile allows the known socket families but AF_ALG and AF_VSOCK", () => {
  const rules = defaultProfile([]).syscalls.filter(({ names }) => names.includes("socket"));
  const holds = (family: number, { op, value }: { op: string; value: number }) =>
    ({ SCMP_CMP_LT: family < value, SCMP_CMP_EQ: family === value, SCMP_CMP_GT: family > value })[
      op
    ];
  const families = Array.from({ length: 50 }, (_, family) => family);
  expect(
    families.filter(
      (family) => !rules.some(({ args = [] }) => args.every((arg) => holds(family, arg))),
    ),
  ).toEqual([38, 40, 46, 47, 48, 49]);
});

test("crun is told that its log is a file, whose path may have a colon", () => {
  const logs = ["/usr/bin/crun", "/usr/sbin/runc"].map(
    (path) => new OciRuntime(path, "/state").logFlags("/a:b/log")[1],
  );
  expect(logs).toEqual(["file:/a:b/log", "/a:b/log"]);
});
