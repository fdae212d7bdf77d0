// NFS volumes, with the kernel's NFS server. That server is machine-wide, so this runs only in the
// disposable `scripts/machine`.
import { expect, test } from "bun:test";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { podCgroup } from "../kubelet/model/cgroup-names.ts";
import { container, TestNode } from "../kubelet/testing/node.ts";
import { killCgroup } from "../platform/linux/cgroup.ts";
import { mustRun } from "../platform/process.ts";
import { which } from "../platform/runtime/which.ts";
import { startEmbedded } from "./embedded-runtime.ts";
import { containers, lacks } from "./needs.ts";
import { until } from "./until.ts";

const canServe = process.env.KUBUN_MACHINE && which("rpc.nfsd");

const sh = (script: string, ...args: string[]) => mustRun(["sh", "-ec", script, "sh", ...args]);
const SERVE = `mount -t nfsd nfsd /proc/fs/nfsd
exportfs -o rw,fsid=0,no_root_squash,no_subtree_check,insecure "127.0.0.1:$1"
rpc.mountd -N 2 -N 3 >/dev/null 2>&1
rpc.nfsd -N 3 --grace-time 10 --lease-time 10 2`;
const CUT =
  "nft add table inet cut; nft add chain inet cut in '{ type filter hook input priority 0; }'; nft add rule inet cut in tcp dport 2049 drop";

test.skipIf(lacks(...containers, ["scripts/machine with nfs-kernel-server", Boolean(canServe)]))(
  "pods share an NFS export, and only they block while its server is down",
  async () => {
    await using runtime = await startEmbedded();
    const share = join(runtime.dir, "share");
    mkdirSync(share);
    writeFileSync(join(share, "given"), "of the server\n");
    await sh(SERVE, share);
    await using node = await TestNode.start(runtime);
    const run = (name: string, script: string, nfs = {}, mount = {}) =>
      node.run(
        name,
        script,
        { volumeMounts: [{ name: "v", mountPath: "/v", ...mount }] },
        { volumes: [{ name: "v", nfs: { server: "127.0.0.1", path: "/", ...nfs } }] },
      );
    const untilLogged = (name: string, text: string) =>
      until(`${name} to say ${text}`, async () => (await node.logs(name)).includes(text), {
        productDelay: 90_000,
      });

    await run(
      "writer",
      "echo of a pod > /v/made; echo done; exec sleep 600",
      {},
      { subPath: "part" },
    );
    await untilLogged("writer", "done");
    await run("reader", "cat /v/given /v/part/made; touch /v/no; exec sleep 600", {
      readOnly: true,
    });
    await untilLogged("reader", "Read-only file system");
    expect(await node.logs("reader")).toContain("of the server\nof a pod\n");
    await run("lost", "true", { path: "/nowhere" });
    await until(
      "the reason",
      async () => (await node.events("lost")).some((e) => /FailedMount.*mount\.nfs: /s.test(e)),
      {
        productDelay: 90_000,
      },
    );

    await sh(CUT);
    const writer = await node.pod("writer");
    await killCgroup(
      `${podCgroup(runtime, writer)}/${container(writer).containerID!.split("//")[1]}`,
    );
    await until(
      "the wait to be told",
      async () => (await node.events("writer")).some((e) => e.includes("did not respond")),
      {
        productDelay: 90_000,
      },
    );
    await node.run("other", "echo done; exec sleep 600");
    await untilLogged("other", "done");
    const { pods } = await (await node.get("/stats/summary")).json();
    expect(pods.flatMap((pod: { volume: unknown[] }) => pod.volume)).toEqual([]);
    for (const name of ["writer", "reader"]) await node.delete(name);
    for (const name of ["writer", "reader"]) await node.waitForDeletion(name);
    expect(existsSync(join(share, "part/made"))).toBe(true);
    await sh("nft delete table inet cut; rpc.nfsd 0; exportfs -ua");
  },
  600_000,
);
