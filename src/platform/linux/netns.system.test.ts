import { afterAll, afterEach, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import net from "node:net";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { detachAllUnder } from "./mount.ts";
import {
  connectLoopback,
  createNamespaces,
  inNamespace,
  linkCounters,
  linkUp,
  removeNamespace,
  setHostname,
  setSysctls,
} from "./netns.ts";

const root = process.getuid?.() === 0;
const dir = mkdtempSync(join(tmpdir(), "kubun-netns-"));
afterEach(() => {
  if (root) detachAllUnder(dir);
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test.skipIf(lacks("root"))("a thread enters a pinned namespace, and returns to its own", () => {
  const pins = { net: join(dir, "net"), uts: join(dir, "uts"), ipc: join(dir, "ipc") };
  const before = readlinkSync("/proc/thread-self/ns/net");
  const host = hostname();
  createNamespaces(pins, (own) => {
    setHostname("inside");
    linkUp("lo");
    setSysctls({ "net.core.somaxconn": "77", "kernel/msgmax": "9000" }, own);
  });
  expect(readlinkSync("/proc/thread-self/ns/net")).toBe(before);
  expect(hostname()).toBe(host);
  expect(
    inNamespace("uts", pins.uts, () => readFileSync("/proc/sys/kernel/hostname", "utf8")),
  ).toBe("inside\n");
  expect(
    inNamespace("net", pins.net, () => readFileSync("/proc/sys/net/core/somaxconn", "utf8")),
  ).toBe("77\n");
  expect(inNamespace("ipc", pins.ipc, () => readFileSync("/proc/sys/kernel/msgmax", "utf8"))).toBe(
    "9000\n",
  );
  expect(readFileSync("/proc/sys/kernel/msgmax", "utf8")).not.toBe("9000\n");
  expect(() =>
    inNamespace("net", pins.net, () => {
      throw new Error("from inside");
    }),
  ).toThrow("from inside");
  expect(readlinkSync("/proc/thread-self/ns/net")).toBe(before);
  expect(linkCounters(pins.net)).toEqual([]);
  for (const pin of Object.values(pins)) removeNamespace(pin);
  for (const pin of Object.values(pins)) removeNamespace(pin);
});

test.skipIf(lacks("root"))("the error for a sysctl names it and its value", () => {
  const set = (values: Record<string, string>) => () =>
    createNamespaces({ net: join(dir, "net3") }, (own) => setSysctls(values, own));
  expect(set({ "net.ipv4.tcp_fin_timeout": "soon" })).toThrow(
    'can\'t set sysctl "net.ipv4.tcp_fin_timeout" to "soon": EINVAL: invalid argument',
  );
  expect(set({ "net/ipv4/no_such_thing": "1" })).toThrow(
    'can\'t set sysctl "net.ipv4.no_such_thing" to "1": ENOENT',
  );
});

test.skipIf(lacks("root"))(
  "a socket made inside a namespace reaches its loopback from outside",
  async () => {
    const pin = join(dir, "net2");
    createNamespaces({ net: pin }, () => linkUp("lo"));
    const server = Bun.spawn(
      [
        "nsenter",
        `--net=${pin}`,
        process.execPath,
        "-e",
        `
    const s = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data(c, d) { c.write(d); } } });
    console.log(s.port);`,
      ],
      { stdout: "pipe" },
    );
    const { value } = await server.stdout.getReader().read();
    const port = Number(Buffer.from(value!).toString());
    const socket = net.connect({
      fd: await connectLoopback(pin, 4, port),
    } as unknown as net.NetConnectOpts);
    socket.write("hello");
    const echoed = await new Promise<string>((resolve, reject) =>
      socket.once("data", (d) => resolve(d.toString())).once("error", reject),
    );
    expect(echoed).toBe("hello");
    socket.destroy();
    await expect(connectLoopback(pin, 6, port)).rejects.toThrow("ECONNREFUSED");
    server.kill();
    await server.exited;
    removeNamespace(pin);
  },
);

test.skipIf(lacks("root"))(
  "unshareHostname affects the process and its children, but not the machine",
  () => {
    const before = hostname();
    const code = `import { unshareHostname } from "${join(import.meta.dirname, "netns.ts")}";
    unshareHostname("another");
    console.log(require("node:os").hostname(), Bun.spawnSync(["hostname"]).stdout.toString().trim());`;
    const child = Bun.spawnSync([process.execPath, "-e", code], { stderr: "inherit" });
    expect(child.stdout.toString().trim()).toBe("another another");
    expect(hostname()).toBe(before);
  },
);
