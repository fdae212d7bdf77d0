// A private containerd for tests. Its root, state, socket, bridge and CIDR are removed on disposal.
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeCgroup } from "../../platform/linux/cgroup.ts";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { untilListening } from "../../testing/listening.ts";
import { busyboxArchive } from "./images.ts";
import type { TestRuntime } from "./node.ts";

const config = (dir: string, socket: string) => `
version = 2
root = "${dir}/root"
state = "${dir}/state"
oom_score = 0
[grpc]
  address = "${socket}"
[plugins."io.containerd.internal.v1.opt"]
  path = "${dir}/opt"
[plugins."io.containerd.grpc.v1.cri"]
  restrict_oom_score_adj = true
  enable_unprivileged_ports = true
  enable_unprivileged_icmp = true
  sandbox_image = "kubun.dev/pause:test"
  stream_server_address = "127.0.0.1"
  stream_server_port = "0"
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "/usr/lib/cni"
  conf_dir = "${dir}/cni"
[plugins."io.containerd.grpc.v1.cri".containerd]
  snapshotter = "overlayfs"
`;

async function run(cmd: string[], input?: Buffer): Promise<void> {
  const p = Bun.spawn(cmd, { stdin: input ?? "ignore", stdout: "pipe", stderr: "pipe" });
  const [code, err] = await Promise.all([p.exited, new Response(p.stderr).text()]);
  if (code !== 0) throw new Error(`${cmd.join(" ")} ended with ${code}: ${err}`);
}

/**
 * @param hostPorts enables host ports, at the cost of one more CNI plugin call per sandbox start
 *   and stop
 */
export async function startContainerd({
  hostPorts = true,
} = {}): Promise<TestRuntime & { pid: number }> {
  const dir = mkdtempSync(join(tmpdir(), "kl-"));
  // The root user of a pod's user namespace must be able to traverse this directory to reach the
  // OCI bundles.
  chmodSync(dir, 0o711);
  const id = crypto.getRandomValues(new Uint8Array(4)).toHex();
  const socket = join(dir, "c.sock");
  const prefix = `10.${150 + Math.floor(Math.random() * 80)}`;
  const bridge = `kbt${id}`;
  mkdirSync(join(dir, "cni"));
  writeFileSync(join(dir, "config.toml"), config(dir, socket));
  writeFileSync(
    join(dir, "cni/10-test.conflist"),
    JSON.stringify({
      cniVersion: "0.4.0",
      name: `test-${id}`,
      plugins: [
        {
          type: "bridge",
          bridge,
          isGateway: true,
          ipMasq: false,
          ipam: {
            type: "host-local",
            dataDir: join(dir, "ipam"),
            ranges: [[{ subnet: `${prefix}.0.0/24` }]],
            routes: [{ dst: "0.0.0.0/0" }],
          },
        },
        ...(hostPorts ? [{ type: "portmap", capabilities: { portMappings: true } }] : []),
      ],
    }),
  );
  const logFile = join(dir, "containerd.log");
  const daemon = Bun.spawn(["containerd", "-c", join(dir, "config.toml")], {
    stdout: Bun.file(logFile),
    stderr: Bun.file(logFile),
  });
  const ctr = ["ctr", "-a", socket, "-n", "k8s.io"];
  const cgroupRoot = `/kubun-test-${id}`;

  const stop = async () => {
    daemon.kill("SIGTERM");
    await daemon.exited;
    detachAllUnder(dir);
    for (const link of [bridge]) await run(["ip", "link", "del", link]).catch(() => {});
    await removeCgroup(cgroupRoot).catch(() => {});
    rmSync(dir, { recursive: true, force: true });
  };
  try {
    await untilListening("containerd", socket, daemon).catch((error: Error) => {
      throw new Error(`${error.message}: ${readFileSync(logFile, "utf8")}`);
    });
    const pause = await busyboxArchive(["kubun.dev/pause:test"], {
      Entrypoint: ["/bin/busybox", "sleep", "2147483647"],
    });
    await run([...ctr, "images", "import", "-"], pause);
    await run([...ctr, "images", "import", "-"], await busyboxArchive(["kubun.test/busybox:1"]));
  } catch (error) {
    await stop();
    throw error;
  }
  return { pid: daemon.pid, dir, socket, cgroupRoot, prefix, [Symbol.asyncDispose]: stop };
}
