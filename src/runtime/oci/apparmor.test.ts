// @integration
import { describe, expect, test } from "bun:test";
import { logger } from "../../platform/log.ts";
import { systemDirectories, which } from "../../platform/runtime/which.ts";
import { SecurityProfile_ProfileType as Type } from "../../rpc/gen/cri/runtime_pb.ts";
import { lacks } from "../../testing/needs.ts";
import { AppArmor, defaultProfile, globsExcept, removeProfile } from "./apparmor.ts";

const apparmor = new AppArmor("kubun-test", logger("test"));
const profile = (profileType: Type, localhostRef = "") => ({ profileType, localhostRef }) as never;

test("patterns exclude one directory", () => {
  const refuses = (path: string) =>
    globsExcept("/sys/", "fs/cgroup").some((pattern) =>
      new RegExp(`^${pattern.replaceAll("**", ".*")}$`).test(path),
    );
  expect(["/sys/kernel/mm/ksm/run", "/sys/fs/ext4/x", "/sys/fs/cgr"].map(refuses)).toEqual([
    true,
    true,
    false,
  ]);
  expect(["/sys/fs/cgroup", "/sys/fs/cgroup/memory/x"].map(refuses)).toEqual([false, false]);
});

test("processes may signal and trace each other when the profile is stacked on the OCI runtime's", () => {
  const allows = (rule: string, label: string) =>
    [...defaultProfile("kubun-1").matchAll(/^ {2}(signal \(send|ptrace).* peer="(.*)",$/gm)].some(
      ([, kind, peer]) =>
        kind === rule && new RegExp(`^${peer!.replaceAll("**", ".*")}$`).test(label),
    );
  const labels = ["kubun-1", "crun//&kubun-1", "kubun-1//&runc", "crun", "crun//&kubun-12"];
  for (const rule of ["signal (send", "ptrace"])
    expect(labels.map((l) => allows(rule, l))).toEqual([true, true, true, false, false]);
});

// It is in /usr/sbin, which an ordinary user's PATH may lack.
const parser = which("apparmor_parser", ...systemDirectories) ?? null;

test.skipIf(lacks("apparmor_parser"))("apparmor_parser reads the default profile", async () => {
  for (const text of [defaultProfile("a"), defaultProfile("a", "/usr/bin/some daemon")]) {
    const child = Bun.spawn([parser!, "--skip-kernel-load", "--skip-cache", "--quiet"], {
      stdin: new Blob([text]),
      stderr: "pipe",
    });
    const [said, code] = [await new Response(child.stderr).text(), await child.exited];
    expect({ code, errors: said.match(/.*error.*/gi) }).toEqual({ code: 0, errors: null });
  }
});

const enabled = await Bun.file("/sys/module/apparmor/parameters/enabled")
  .text()
  .then((text) => text.startsWith("Y") && parser !== null)
  .catch(() => false);

describe.skipIf(lacks(["a kernel without AppArmor", !enabled]))(
  "a machine without AppArmor",
  () => {
    test("refuses profiles, and needs none", async () => {
      for (const requested of [
        profile(Type.RuntimeDefault),
        profile(Type.Localhost, "localhost/mine"),
      ])
        await expect(apparmor.profile(requested, false)).rejects.toThrow(
          "apparmor is not supported",
        );
      expect(await apparmor.profile(profile(Type.Unconfined), false)).toBeUndefined();
      expect(await apparmor.profile(undefined, false)).toBeUndefined();
    });
  },
);

describe.skipIf(lacks(["AppArmor in the kernel", enabled]))("a machine with AppArmor", () => {
  test("keeps containers to the default profile unless they are privileged or say otherwise", async () => {
    expect(await apparmor.profile(undefined, false)).toBe("kubun-test");
    expect(await apparmor.profile(profile(Type.RuntimeDefault), false)).toBe("kubun-test");
    expect(await apparmor.profile(undefined, true)).toBeUndefined();
    expect(await apparmor.profile(profile(Type.Unconfined), false)).toBeUndefined();
    await expect(apparmor.profile(profile(Type.Localhost, "none"), false)).rejects.toThrow(
      "apparmor profile not found none",
    );
    removeProfile("kubun-test");
    await expect(apparmor.profile(profile(Type.Localhost, "kubun-test"), false)).rejects.toThrow(
      "not found kubun-test",
    );
  });
});

test("the default profile denies AF_ALG and AF_VSOCK sockets", () => {
  expect(defaultProfile("kubun-1")).toContain("deny network alg,\n  deny network vsock,\n");
});
