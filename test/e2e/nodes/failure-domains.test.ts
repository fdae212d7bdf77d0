// When one process of a cluster hangs or crashes, the others go on, and it comes back.
//
// @slow-variants containerd
// @long
// @reads src/cluster/processes/ src/cluster/health/ src/cluster/main-process.ts src/kind/health/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { nthAddressInCidr } from "../../../src/api/rules/ip.ts";
import { CRASH_LOOP_THRESHOLD } from "../../../src/cluster/processes/back-off.ts";
import { findProcesses } from "../../../src/cluster/processes/find.ts";
import type { ClusterStatus } from "../../../src/cluster/processes/status-socket.ts";
import { parentPidOf } from "../../../src/platform/process-table.ts";
import { isOnDeno } from "../../../src/testing/executable.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { memoryAlone } from "../support/memory.ts";
import { root } from "../support/tools.ts";

/**
 * MiB of proportional set size, over all processes of an idle cluster with one node. The
 * executable's processes share its bytecode, whereas each on Deno compiles the program for itself.
 */
const MEMORY_BUDGET = isOnDeno ? 224 : 144;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.up();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const status = async () =>
  JSON.parse(
    (await cluster.kubun(["status", "-o", "json", `--data-dir=${cluster.dataDir}`])).stdout,
  ) as ClusterStatus;
const codes = ({ problems = [] }: ClusterStatus) => problems.map(({ code }) => code);

/** The PIDs of the cluster's processes, by the word that tells them apart. */
function processes(): Record<"main" | "node" | "dns" | "supervisor", number[]> {
  const found = findProcesses((args) =>
    args.includes(`--data-dir=${cluster.dataDir}`) ? { args } : undefined,
  );
  // A child has its parent's command line until it executes its own program.
  const own = found.filter(({ args, process }) => {
    const parent = parentPidOf(process.pid);
    const parentArgs = found.find((other) => other.process.pid === parent)?.args;
    return parent !== undefined && !Bun.deepEquals(parentArgs, args);
  });
  const pids = (matches: (args: readonly string[]) => boolean) =>
    own.filter(({ args }) => matches(args)).map(({ process }) => process.pid);
  return {
    main: pids((args) => args.includes("up") && !args.includes("kubun-supervisor")),
    node: pids((args) => args.includes("node")),
    dns: pids((args) => args.includes("dns")),
    supervisor: pids((args) => args.includes("kubun-supervisor")),
  };
}
type Part = keyof ReturnType<typeof processes>;
const pidOf = (part: Part): number => processes()[part][0]!;
const none = { main: [], node: [], dns: [], supervisor: [] };

/**
 * Resolves once the cluster is ready with exactly one process of each kind, none of which is
 * `gone`.
 */
const recovered = (...gone: number[]) =>
  until("the cluster to recover", async () => {
    const isWhole = () =>
      Object.values(processes()).every((pids) => pids.length === 1 && !gone.includes(pids[0]!));
    return isWhole() && (await status()).ready && isWhole();
  });

/** Stops a process until the result is disposed. */
function hang(part: Part): Disposable {
  const pid = pidOf(part);
  process.kill(pid, "SIGSTOP");
  return { [Symbol.dispose]: () => void process.kill(pid, "SIGCONT") };
}

/** Asks the kube-dns Service, as a pod does. */
function resolve(service: string): Promise<string> {
  const resolver = new Resolver({ timeout: 1000, tries: 1 });
  resolver.setServers([nthAddressInCidr(cluster.state.serviceCidr, 10)]);
  return until(
    `${service} to resolve`,
    async () => (await resolver.resolve4(`${service}.default.svc.cluster.local`))[0],
  );
}

const page = (ip: string) =>
  until("the page", async () =>
    (await fetch(`http://${ip}/`, { keepalive: false, signal: AbortSignal.timeout(2000) })).text(),
  );

const containers = () =>
  cluster.kubectl([
    "get",
    "pods",
    "-l",
    "app=hello",
    "-o",
    "jsonpath={.items[*].status.containerStatuses[*]['containerID','restartCount']}",
  ]);

/** Has the API server, etcd and a controller do something. */
async function createService(name: string): Promise<void> {
  await cluster.kubectl([
    "expose",
    "deployment",
    "hello",
    `--name=${name}`,
    "--port=80",
    "--target-port=8080",
  ]);
  const slices = [
    "get",
    "endpointslices",
    "-l",
    `kubernetes.io/service-name=${name}`,
    "-o",
    "name",
  ];
  await until("the Service's EndpointSlice", () => cluster.kubectl(slices));
}

test("an idle cluster stays within its memory budget", async () => {
  const pids = Object.values(processes()).flat();
  expect(pids).toHaveLength(4);
  const total = await until("the memory to be within the budget", async () => {
    const total = memoryAlone(pids);
    if (total > MEMORY_BUDGET) throw new Error(`${total.toFixed(1)} MiB`);
    return total;
  });
  console.log(`${total.toFixed(1)} MiB`);
});

describe("with pods", () => {
  let hello: string;
  let running: string;
  beforeAll(async () => {
    await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
    [hello, running] = [await resolve("hello"), await containers()];
    // A node that hangs cannot add the Service's rules any more.
    await page(hello);
  });

  test("while the node hangs, the API, the controllers, DNS and Services keep working, and status names its components", async () => {
    using _ = hang("node");
    await createService("during-node");
    await resolve("during-node");
    expect(await page(hello)).toStartWith("Hello from");
    await eventually(async () => {
      const { ready, components } = await status();
      const silent = components
        .filter((c) => c.message.startsWith("does not answer"))
        .map((c) => c.name);
      expect(ready).toBe(false);
      expect(silent).toEqual(expect.arrayContaining(["kubelet", "kube-proxy", "felix"]));
      expect(components.filter((c) => c.node === "" && !c.healthy)).toEqual([]);
    });
  });

  test("while DNS hangs, everything else keeps working", async () => {
    using _ = hang("dns");
    await createService("during-dns");
    expect(
      await page(
        await cluster.kubectl(["get", "service", "during-dns", "-o", "jsonpath={.spec.clusterIP}"]),
      ),
    ).toStartWith("Hello from");
    expect(
      await cluster.kubectl(["exec", "deployment/hello", "--", "bun", "-e", "console.log(6 * 7)"]),
    ).toBe("42\n");
    await eventually(async () =>
      expect((await status()).components.filter((c) => !c.healthy).map((c) => c.name)).toEqual([
        "kube-dns",
      ]),
    );
  });

  test("while the API server hangs, pods, Services and DNS keep working", async () => {
    using _ = hang("main");
    expect(await page(await resolve("during-node"))).toStartWith("Hello from");
    expect(codes(await status())).toContain("NotResponding");
  });

  test("while the API server is down, pods, Services and DNS keep working", async () => {
    using _ = hang("supervisor");
    process.kill(pidOf("main"), "SIGKILL");
    await until("the restart to be reported", async () =>
      codes(await status()).includes("Restarting"),
    );
    expect(await page(await resolve("during-dns"))).toStartWith("Hello from");
  });

  test.each(["node", "dns", "supervisor", "main"] as const)(
    "after kill -9 of %s, it alone is restarted",
    async (part) => {
      await recovered();
      const address = async () =>
        (await status()).components.find((c) => c.name === "kube-dns")!.address;
      const [before, dnsAddress] = [processes(), await address()];
      process.kill(pidOf(part), "SIGKILL");
      await recovered(...before[part]);
      // A main process starts a supervisor of its own.
      const replaced = { [part]: [], supervisor: [] };
      expect({ ...processes(), ...replaced }).toEqual({ ...before, ...replaced });
      expect(await address()).toBe(dnsAddress);
      await createService(`after-${part}`);
      expect(await page(await resolve(`after-${part}`))).toStartWith("Hello from");
      expect(await containers()).toBe(running);
    },
  );

  test("a process that keeps crashing is restarted ever later, and reported", async () => {
    for (let i = 0; i < CRASH_LOOP_THRESHOLD; i++) {
      const pid = pidOf("dns");
      process.kill(pid, "SIGKILL");
      await until("another process", () => processes().dns.some((other) => other !== pid));
    }
    const { problems = [] } = await status();
    expect(problems.find((p) => p.message.includes("addon dns"))).toMatchObject({
      code: "CrashLoop",
    });
    const log = readFileSync(join(cluster.dataDir, "log/kubun.log"), "utf8");
    const delays = [...log.matchAll(/restarting it command="addon dns".* milliseconds=(\d+)/g)].map(
      (match) => Number(match[1]),
    );
    expect(delays.slice(-CRASH_LOOP_THRESHOLD)).toEqual([100, 200, 400]);
    await recovered();
  });

  test.skipIf(lacks(exhaustive))("processes that hang for two minutes are restarted", async () => {
    const hung = [pidOf("main"), pidOf("node"), pidOf("dns")];
    for (const pid of hung) process.kill(pid, "SIGSTOP");
    await until("the watchdogs", () => !processes().main.includes(hung[0]!), {
      productDelay: 50_000,
    });
    await recovered(...hung);
    expect(await containers()).toBe(running);
  });

  test("SIGTERM stops every process without a restart, and no container", async () => {
    process.kill(pidOf("main"), "SIGTERM");
    await until("no process", () => Bun.deepEquals(processes(), none));
    expect(await page(hello)).toStartWith("Hello from");
    await cluster.start();
    expect(await containers()).toBe(running);
  });

  test("up --control-plane-only after a crash leaves no node or DNS process", async () => {
    process.kill(pidOf("supervisor"), "SIGSTOP");
    process.kill(pidOf("main"), "SIGKILL");
    const { code, stderr } = await cluster.kubun([
      "up",
      "--detach",
      "--control-plane-only",
      `--data-dir=${cluster.dataDir}`,
    ]);
    expect(code, stderr).toBe(0);
    expect(processes()).toEqual({
      ...none,
      main: [cluster.state.pid],
      supervisor: [expect.any(Number)],
    });
  });
});
