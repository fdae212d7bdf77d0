import { expect, test } from "bun:test";
import { lacks } from "../../testing/needs.ts";

test.skipIf(lacks("root", "unshare", "ip", "nft", "conntrack"))(
  "exactly the given conntrack entries are deleted",
  async () => {
    const script = `
    import { deleteFlows } from ${JSON.stringify(`${import.meta.dirname}/conntrack-delete.ts`)};
    const run = (...argv) => Bun.spawnSync(argv).stdout.toString();
    run("ip", "link", "set", "lo", "up");
    run("nft", "add table ip t; add chain ip t o { type filter hook output priority 0; }; add rule ip t o ct state new accept");
    const sockets = await Promise.all([5001, 5002].map((port) => Bun.udpSocket({ port, hostname: "127.0.0.1", socket: { error() {} } })));
    for (const s of sockets) s.send("?", 9, "127.0.0.1");
    const flow = (sourcePort) => ({ protocol: 17, source: Uint8Array.of(127, 0, 0, 1), destination: Uint8Array.of(127, 0, 0, 1), sourcePort, destinationPort: 9 });
    const left = () => [...run("conntrack", "-L", "-p", "udp").matchAll(/sport=(500.) dport=9 /g)].map((m) => m[1]).sort().join();
    console.log(left(), deleteFlows([flow(5001), flow(5009)]), left());
    process.exit(0);`;
    const child = Bun.spawn(["unshare", "--net", process.execPath, "-e", script], {
      stdout: "pipe",
      stderr: "inherit",
    });
    expect(await new Response(child.stdout).text()).toBe("5001,5002 1 5002\n");
  },
);
