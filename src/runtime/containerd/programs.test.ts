// @needs linux
import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { CniCall, InProcessCniPlugin } from "../../network/cni.ts";
import { run } from "../../platform/process.ts";
import { cniShimDir, serveCniShims } from "./programs.ts";

const main = join(import.meta.dirname, "../../main.ts");

test("an in-process plugin is callable as an executable, beside the other plugins", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun plugins'"));
  const others = join(dir, "..", `${dir.split("/").at(-1)}-others`);
  await run(["mkdir", others]);
  writeFileSync(join(others, "loopback"), "");
  const calls: CniCall[] = [];
  const calico: InProcessCniPlugin = async (call) => {
    calls.push(call);
    if (call.command === "CHECK") throw new Error("there is no link");
    return call.command === "ADD" ? { ips: [{ address: "10.0.0.1/32" }] } : undefined;
  };
  const command = (socket: string) => [
    process.execPath,
    main,
    "calico",
    "cni",
    `--socket=${socket}`,
  ];
  const server = serveCniShims(
    {
      dir: join(dir, "cni"),
      executable: join(dir, "data/shim"),
      programs: new Map([["calico", calico]]),
      command,
    },
    [others, "/nowhere"],
  );
  const call = async (verb: string) => {
    const env = {
      PATH: process.env.PATH,
      CNI_COMMAND: verb,
      CNI_CONTAINERID: "c",
      CNI_IFNAME: "eth0",
      CNI_NETNS: "/n",
      CNI_ARGS: "A=1;B=2",
    };
    const input = JSON.stringify({ cniVersion: "1.0.0", name: "kubun", type: "calico" });
    const { code, stdout } = await run([join(cniShimDir(join(dir, "cni")), "calico")], {
      env,
      input,
    });
    return [code, stdout === "" ? undefined : JSON.parse(stdout)];
  };
  try {
    expect(existsSync(join(cniShimDir(join(dir, "cni")), "loopback"))).toBe(true);
    expect(await call("ADD")).toEqual([0, { ips: [{ address: "10.0.0.1/32" }] }]);
    expect(calls[0]).toMatchObject({
      command: "ADD",
      containerId: "c",
      netns: "/n",
      ifName: "eth0",
      args: { A: "1", B: "2" },
    });
    expect(await call("CHECK")).toEqual([1, expect.objectContaining({ msg: "there is no link" })]);
    // A pod can be disconnected even when none of the cluster's processes runs.
    await server.stop();
    expect(await call("DEL")).toEqual([0, undefined]);
    expect((await call("ADD"))[0]).toBe(1);
  } finally {
    await server.stop();
    for (const directory of [dir, others]) rmSync(directory, { recursive: true, force: true });
  }
});
