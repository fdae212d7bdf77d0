import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestHost, TestNetwork } from "../../flannel/testing.ts";
import { run } from "../../platform/process.ts";
import { executable } from "../../testing/executable.ts";
import { hosts, lacks } from "../../testing/needs.ts";
import { eventually, until } from "../../testing/until.ts";

/** Runs the program through a link named flanneld, with Go-style flags. */
const flanneld = (...args: string[]) => [
  "bash",
  "-c",
  'exec -a flanneld "$0" "$@"',
  executable,
  ...args,
];

test("invalid flags and variables are rejected by name", async () => {
  const errorOf = async (args: string[], env: Record<string, string> = {}) =>
    (await run(flanneld(...args), { env: { ...process.env, ...env } })).stderr.trim();
  expect(
    await Promise.all([
      errorOf(["-subnet-lease-renew-margin=1440"]),
      errorOf(["--iface=eth0"], { FLANNELD_HEALTHZ_PORT: "many" }),
      errorOf(["-no-such-flag"]),
      errorOf(["--etcd-certfile=/nowhere"]),
    ]),
  ).toEqual([
    'kubun: invalid value "1440" for flag --subnet-lease-renew-margin: must be a whole number from 1 to 1439',
    'kubun: invalid value "many" for FLANNELD_HEALTHZ_PORT: must be a whole number from 0 to 65535',
    "kubun: unknown shorthand flag: -no-such-flag (see 'kubun flannel --help')",
    process.getuid?.() === 0
      ? "kubun: --etcd-keyfile and --etcd-certfile must be set together"
      : "kubun: flannel changes kernel routes and nftables rules: run it as root",
  ]);
});

describe.skipIf(lacks(...hosts, "nft", "curl"))("flanneld", () => {
  let network: TestNetwork;
  const dir = mkdtempSync(join(tmpdir(), "kubun-flanneld-"));
  const children: Bun.Subprocess[] = [];
  const spawn = (netns: string, argv: string[], env: Record<string, string> = {}) => {
    const child = Bun.spawn(["nsenter", `--net=${netns}`, ...argv], {
      env: { ...process.env, ...env },
      stdout: "ignore",
      stderr: "ignore",
    });
    children.push(child);
    return child;
  };
  beforeAll(async () => {
    network = await TestNetwork.make([0, 1]);
  });
  afterAll(async () => {
    for (const child of children) child.kill("SIGKILL");
    await Promise.all(children.map((c) => c.exited));
    await TestNetwork.disposeAll();
    rmSync(dir, { recursive: true, force: true });
  });

  test("reads its flags and variables, serves its health, and leaves pods connected when it exits", async () => {
    const [a, b] = network.hosts as [TestHost, TestHost];
    const store = "http://10.9.0.254:2379";
    const urls = [
      `--listen-client-urls=${store}`,
      `--advertise-client-urls=${store}`,
      "--listen-peer-urls=http://127.0.0.1:2380",
    ];
    spawn(network.netns, [executable, "store", `--data-dir=${join(dir, "store")}`, ...urls]);
    const encoded = (text: string) => Buffer.from(text).toString("base64");
    const config = JSON.stringify({
      Network: "10.244.0.0/16",
      Backend: { Type: "vxlan", VNI: 7, Port: 4789, DirectRouting: true },
    });
    const put = JSON.stringify({ key: encoded("/here/config"), value: encoded(config) });
    await until("the store takes the configuration", async () =>
      network.run("curl", "-sf", `${store}/v3/kv/put`, "-d", put).then(
        () => true,
        () => false,
      ),
    );
    const flags = (host: TestHost) => {
      // The subnet that the host's pod is in.
      const file = join(dir, `${host.n}.env`);
      writeFileSync(file, `FLANNEL_SUBNET=10.244.${host.n}.1/24\n`);
      return ["-etcd-prefix", "/here", `-subnet-file=${file}`, "-ip-masq", "--healthz-port=8080"];
    };
    const env = { FLANNELD_ETCD_ENDPOINTS: `http://10.9.0.254:1,${store}` };
    const first = spawn(
      a.netns,
      flanneld(...flags(a), "-iface=nope", "-iface-regex=^10\\.9\\."),
      env,
    );
    spawn(b.netns, flanneld(...flags(b), "-iface-can-reach=10.9.0.1", "-v", "1"), env);
    const health = (host: TestHost, path: string) =>
      host.run("curl", "-s", `http://127.0.0.1:8080${path}`).catch(() => "");
    await until(
      "both are ready",
      async () => (await health(a, "/readyz")) === "ok" && (await health(b, "/readyz")) === "ok",
    );
    expect(await health(a, "/healthz")).toBe("ok");
    expect(await health(a, "/metrics")).toMatch(/^flannel_hosts \d$/m);
    await until("their pods reach each other", () => a.canPing(b));
    expect(readFileSync(join(dir, "1.env"), "utf8")).toBe(
      "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n",
    );
    expect(await a.run("ip", "-d", "link", "show", "flannel.7")).toMatch(
      /vxlan id 7 local 10\.9\.0\.1 dev eth0 .* dstport 4789 nolearning/,
    );
    expect(await a.run("nft", "list", "chain", "ip", "flannel-ipv4", "postrtg")).toContain(
      "masquerade fully-random",
    );
    first.kill("SIGTERM");
    expect(await first.exited).toBe(0);
    expect(await a.getsReply(b)).toBe(true);
  });

  test("takes its subnet from the node of its pod, and its configuration from a file", async () => {
    const [host] = network.hosts as [TestHost];
    // An apiserver on the host's own loopback, with the host's node and another.
    const code = `
      const { startApiServer } = await import(${JSON.stringify(join(import.meta.dir, "../../testing/api-server.ts"))});
      const server = await startApiServer();
      const node = (name, podCIDR, annotations = {}) =>
        server.call("POST", "/api/v1/nodes", { metadata: { name, annotations }, spec: { podCIDR, podCIDRs: [podCIDR] } });
      await node("here", "10.244.1.0/24");
      const of = (name) => "example.org/" + name;
      await node("there", "10.244.9.0/24", {
        [of("kube-subnet-manager")]: "true", [of("public-ip")]: "10.9.0.9", [of("backend-type")]: "vxlan",
        [of("backend-data")]: JSON.stringify({ VNI: 1, VtepMAC: "02:00:00:00:00:09" }),
      });
      console.log(server.kubeconfig);`;
    const server = Bun.spawn(["nsenter", `--net=${host.netns}`, process.execPath, "-e", code], {
      stdout: "pipe",
      stderr: "inherit",
    });
    children.push(server);
    const { value } = await server.stdout.getReader().read();
    const kubeconfig = Buffer.from(value!).toString().trim();
    await Bun.write(
      join(dir, "net-conf.json"),
      '{"Network": "10.244.0.0/16", "Backend": {"Type": "vxlan"}}',
    );
    const files = [
      `--kubeconfig-file=${kubeconfig}`,
      `--net-config-path=${join(dir, "net-conf.json")}`,
      `--subnet-file=${join(dir, "node.env")}`,
    ];
    spawn(
      host.netns,
      flanneld("--kube-subnet-mgr", "--kube-annotation-prefix=example.org", ...files),
      { NODE_NAME: "here" },
    );
    await until("the way to the other node", async () =>
      (await host.run("ip", "route")).includes("10.244.9.0/24 via 10.244.9.0 dev flannel.1"),
    );
    await eventually(async () =>
      expect(await host.run("bridge", "fdb", "show", "dev", "flannel.1")).toContain(
        "02:00:00:00:00:09 dst 10.9.0.9",
      ),
    );
    expect(readFileSync(join(dir, "node.env"), "utf8")).toContain("FLANNEL_SUBNET=10.244.1.1/24");
    rmSync(join(kubeconfig, ".."), { recursive: true, force: true });
  });
});
