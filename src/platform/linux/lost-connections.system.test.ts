import { expect, test } from "bun:test";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { DEADLINE } from "../../testing/until.ts";

/** Runs in a new network namespace, where it can remove addresses. */
const program = `
const { connect, createServer } = await import("node:net");
const { closeLostConnections } = await import(${JSON.stringify(join(import.meta.dir, "lost-connections.ts"))});
const ip = (...args) => Bun.spawnSync(["ip", ...args]);
ip("link", "set", "lo", "up");
const hosts = { gone: "192.0.2.5", kept: "192.0.2.6", goneV6: "2001:db8::5", keptV6: "2001:db8::6" };
for (const host of Object.values(hosts)) ip("address", "add", host, "dev", "lo", ...(host.includes(":") ? ["nodad"] : []));
const server = createServer().listen(0, "::");
await new Promise((resolve) => server.once("listening", resolve));
const { port } = server.address();
const closed = [];
for (const [name, host] of Object.entries(hosts)) {
  const socket = connect({ host, port, localAddress: host });
  await new Promise((resolve) => socket.once("connect", resolve));
  socket.once("close", () => closed.push(name)).on("error", () => {}).resume();
}
const before = closeLostConnections();
for (const host of [hosts.gone, hosts.goneV6]) ip("address", "delete", host, "dev", "lo");
const lost = closeLostConnections();
while (closed.length < 2) await Bun.sleep(1);
console.log(JSON.stringify({ before, lost, closed: closed.sort() }));
process.exit();
`;

test.skipIf(lacks("root"))(
  "only connections whose local address was removed are closed",
  async () => {
    const child = Bun.spawn(["unshare", "--net", process.execPath, "-e", program], {
      stdout: "pipe",
      stderr: "inherit",
      timeout: DEADLINE,
    });
    // This process holds both ends of each connection.
    expect(JSON.parse(await new Response(child.stdout).text())).toEqual({
      before: 0,
      lost: 4,
      closed: ["gone", "goneV6"],
    });
  },
);
