import { afterAll, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { injectDevices } from "./cdi.ts";
import type { OciSpec } from "./types.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-cdi-"));
const directories = ["low", "high"].map((name) => join(dir, name));
beforeEach(() => {
  for (const directory of directories) {
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory);
  }
});
afterAll(() => rmSync(dir, { recursive: true }));

const spec = (): OciSpec => ({
  ociVersion: "1.0.2",
  process: { user: { uid: 7, gid: 0 }, args: ["x"], env: ["PATH=/bin", "GPU=none"], cwd: "/" },
  root: { path: "/" },
  mounts: [{ destination: "/proc" }, { destination: "/a/b/c" }],
  linux: {
    namespaces: [],
    cgroupsPath: "",
    resources: { devices: [{ allow: false, access: "rwm" }] },
  },
});
const write = (directory: number, name: string, text: string) =>
  writeFileSync(join(directories[directory]!, name), text);

const CARD = `
cdiVersion: 0.6.0
kind: vendor.com/gpu
containerEdits:
  env: [DRIVER=1]
devices:
  - name: "0"
    containerEdits:
      env: [GPU=0]
      deviceNodes: [{ path: /dev/gpu0, hostPath: /dev/null }]
      mounts: [{ hostPath: /usr/lib, containerPath: /a/b, options: [ro, rbind] }]
      hooks: [{ hookName: createContainer, path: /bin/true }]
      additionalGids: [44]
`;

test("a container gets the edits from its devices' CDI specs", async () => {
  write(0, "gpu.yaml", CARD);
  const s = spec();
  await injectDevices(s, ["vendor.com/gpu=0"], directories);
  expect(s.process.env).toEqual(["PATH=/bin", "DRIVER=1", "GPU=0"]);
  expect(s.process.user.additionalGids).toEqual([44]);
  expect(s.linux.devices).toEqual([{ path: "/dev/gpu0", type: "c", major: 1, minor: 3, uid: 7 }]);
  expect(s.linux.resources.devices?.at(-1)).toEqual({
    allow: true,
    type: "c",
    major: 1,
    minor: 3,
    access: "rwm",
  });
  expect(s.mounts.map((m) => m.destination)).toEqual(["/proc", "/a/b", "/a/b/c"]);
  expect(s.hooks).toEqual({ createContainer: [{ path: "/bin/true" }] });
});

test("later directories take precedence, and conflicting devices in one directory are unavailable", async () => {
  const env = (value: string) =>
    JSON.stringify({
      cdiVersion: "0.6.0",
      kind: "v.com/d",
      devices: [{ name: "x", containerEdits: { env: [`FROM=${value}`] } }],
    });
  write(0, "a.json", env("low"));
  write(1, "a.json", env("high"));
  const s = spec();
  await injectDevices(s, ["v.com/d=x"], directories);
  expect(s.process.env).toContain("FROM=high");
  write(1, "b.json", env("other"));
  await expect(injectDevices(spec(), ["v.com/d=x"], directories)).rejects.toThrow(
    'conflicting device "v.com/d=x"',
  );
});

test("an unknown device is named in the error, with any problems of the spec files", async () => {
  write(0, "broken.json", "{");
  write(0, "unkind.yaml", "kind: gpu");
  const failed = injectDevices(spec(), ["vendor.com/gpu=0", "vendor.com/gpu=1"], directories);
  await expect(failed).rejects.toThrow(
    "CDI device injection failed: unresolvable CDI devices vendor.com/gpu=0, vendor.com/gpu=1: ",
  );
  await expect(failed).rejects.toThrow(
    `${join(directories[0]!, "unkind.yaml")} is not a valid CDI spec: its kind must be "vendor.com/class"`,
  );
  // Other devices still work.
  await injectDevices(spec(), [], directories);
});

test("paths that a driver in a pod names below /var/lib/kubelet are the node's", async () => {
  const usual = "/var/lib/kubelet";
  const hook = {
    path: `${usual}/hook`,
    args: ["hook", `--config=${usual}/a`, "/etc/b"],
    env: [`STATE=${usual}/c`],
  };
  const containerEdits = {
    deviceNodes: [{ path: "/dev/card", hostPath: `${usual}/null` }],
    mounts: [{ hostPath: `${usual}/lib`, containerPath: `${usual}/lib` }],
    hooks: ["createContainer", "startContainer"].map((hookName) => ({ hookName, ...hook })),
  };
  writeFileSync(
    join(directories[0]!, "usual.json"),
    JSON.stringify({ kind: "v.com/usual", devices: [{ name: "x", containerEdits }] }),
  );
  const s = spec();
  await injectDevices(s, ["v.com/usual=x"], directories, (path) => path.replace(usual, "/dev"));
  expect(s.linux.devices).toMatchObject([{ path: "/dev/card", type: "c" }]);
  expect(s.mounts.at(-1)).toMatchObject({ source: "/dev/lib", destination: `${usual}/lib` });
  expect(s.hooks).toEqual({
    createContainer: [
      { path: "/dev/hook", args: ["hook", "--config=/dev/a", "/etc/b"], env: ["STATE=/dev/c"] },
    ],
    startContainer: [hook],
  });
});
