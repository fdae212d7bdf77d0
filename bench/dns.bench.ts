// Service lookups, compared with other DNS servers that have the same records. Each server gets one
// CPU, and dnsperf another.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { services } from "../src/client/resources.ts";
import { mustRun } from "../src/platform/process.ts";
import { startApiServer } from "../src/testing/api-server.ts";
import { executable } from "../src/testing/executable.ts";
import { freePorts } from "../src/testing/ports.ts";
import { Lines } from "./lines.ts";
import { findPeer } from "./peers.ts";
import { cpuSecondsOf, memoryOf, until } from "./processes.ts";
import { type BenchOptions, quantile, type Row } from "./report.ts";

const records = Array.from({ length: 1000 }, (_, i) => ({
  service: `s${i}`,
  name: `s${i}.default.svc.cluster.local`,
  ip: `10.96.${(i >> 8) + 1}.${i & 255}`,
}));

/** Queries a second at which latency is measured. */
const LATENCY_QPS = 5000;
/** A server that uses less of its CPU at full load was waiting for the client. */
const SATURATED = 0.9;

interface Setup {
  dir: string;
  port: number;
  kubeconfig: string;
}

function writeLines(dir: string, name: string, lines: readonly string[]): string {
  writeFileSync(join(dir, name), `${lines.join("\n")}\n`);
  return join(dir, name);
}

/** Each writes its configuration, and returns its arguments. */
const peers: readonly { name: string; versionFlag?: string; configure(setup: Setup): string[] }[] =
  [
    {
      name: "coredns",
      configure({ dir, port, kubeconfig }) {
        // kubeadm's Corefile turns the cache off for the cluster's names, and adds metrics: this
        // one is faster.
        const plugins = [
          "bind 127.0.0.1",
          "errors",
          "kubernetes cluster.local {",
          `kubeconfig ${kubeconfig}`,
          "ttl 30",
          "}",
          "cache 30",
        ];
        return ["-conf", writeLines(dir, "Corefile", [`.:${port} {`, ...plugins, "}"])];
      },
    },
    {
      name: "unbound",
      versionFlag: "-V",
      configure({ dir, port }) {
        const standalone = [
          "do-daemonize: no",
          'username: ""',
          'chroot: ""',
          'pidfile: ""',
          "use-syslog: no",
          `directory: "${dir}"`,
        ];
        const serving = [
          "interface: 127.0.0.1",
          `port: ${port}`,
          'module-config: "iterator"',
          'local-zone: "cluster.local." static',
        ];
        const data = records.map(({ name, ip }) => `local-data: "${name}. 5 IN A ${ip}"`);
        return [
          "-c",
          writeLines(dir, "unbound.conf", [
            "server:",
            ...standalone,
            ...serving,
            ...data,
            "remote-control:",
            "control-enable: no",
          ]),
        ];
      },
    },
    {
      name: "dnsmasq",
      configure({ dir, port }) {
        const hosts = records.map(({ name, ip }) => `${ip} ${name}`);
        const standalone = [
          "--no-daemon",
          "--no-resolv",
          "--no-hosts",
          "--conf-file=/dev/null",
          "--user=root",
          "--bind-interfaces",
        ];
        return [
          ...standalone,
          `--addn-hosts=${writeLines(dir, "hosts", hosts)}`,
          `--port=${port}`,
          "--listen-address=127.0.0.1",
          "--local-ttl=5",
        ];
      },
    },
  ];

interface Running {
  title: string;
  pid: number;
  /** Runs dnsperf, and returns its output. */
  load(seconds: number, ...flags: string[]): Promise<string>;
}

const isAllAnswered = (output: string) =>
  /Response codes:\s+NOERROR \d+ \(100\.00%\)\n/.test(output);

/** Resolves when the server knows the names, and has answered for a second. */
async function start(
  cleanup: AsyncDisposableStack,
  title: string,
  command: string[],
  { dir, port }: Setup,
): Promise<Running> {
  const child = Bun.spawn(["taskset", "-c", "0", ...command], {
    stdout: "ignore",
    stderr: process.env.KUBUN_DEBUG ? "inherit" : "ignore",
  });
  cleanup.defer(async () => {
    child.kill("SIGKILL");
    await child.exited;
  });
  const dnsperf = [
    "taskset",
    "-c",
    "1",
    "dnsperf",
    "-s",
    "127.0.0.1",
    "-p",
    String(port),
    "-d",
    join(dir, "queries"),
    "-t",
    "1",
  ];
  const load: Running["load"] = (seconds, ...flags) =>
    mustRun([...dnsperf, "-l", String(seconds), ...flags]);
  await until(
    `${title} does not answer`,
    60,
    async () => isAllAnswered(await load(1).catch(() => "")) || undefined,
    100,
  );
  return { title, pid: child.pid, load };
}

async function measure(
  { title, pid, load }: Running,
  isOurs: boolean,
  lines: Lines,
  seconds: number,
): Promise<void> {
  const before = cpuSecondsOf([pid]);
  const output = await load(seconds);
  const cpu = cpuSecondsOf([pid]) - before;
  if (!isAllAnswered(output)) throw new Error(`${title} answers with errors:\n${output}`);
  const rate = Number(/Queries per second:\s+([\d.]+)/.exec(output)![1]);
  const busy = cpu / seconds;
  if (busy < SATURATED)
    console.error(
      `${title} used ${(100 * busy).toFixed(0)}% of its CPU: dnsperf or a busy machine was the limit`,
    );
  lines.add(isOurs, rate, "answers", "1/s", "more");
  lines.add(
    isOurs,
    100 * busy,
    "of its CPU in use meanwhile",
    "%",
    `> ${100 * SATURATED}, or the client is the limit`,
  );
  lines.add(isOurs, rate / busy, "answers per second of CPU time", "1/s", "more");
  // "> NOERROR NAME A SECONDS" for each answer.
  const samples = (await load(seconds, "-Q", String(LATENCY_QPS), "-v")).matchAll(
    /^> NOERROR \S+ A ([\d.]+)$/gm,
  );
  const times = Array.from(samples, ([, time]) => 1000 * Number(time));
  lines.add(
    isOurs,
    quantile(times, 0.99),
    `p99 at ${LATENCY_QPS} queries a second`,
    "ms",
    "less",
    false,
  );
  lines.add(isOurs, memoryOf([pid]).rss, "resident memory", "MiB", "", false);
}

export default async function dns({ quick }: BenchOptions): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-dns-"));
  cleanup.defer(() => rmSync(dir, { recursive: true }));
  const queries = records.map(({ name }) => `${name} A`);
  writeLines(dir, "queries", queries);
  const { api, kubeconfig } = cleanup.use(await startApiServer());
  const admin = api.transport({ name: "admin", groups: ["system:masters"] });
  for (const { service: name, ip: clusterIP } of records)
    await admin.create(
      { ...services, namespace: "default" },
      { metadata: { name }, spec: { clusterIP, ports: [{ port: 80 }] } },
    );
  const newSetup = (): Setup => ({ dir, kubeconfig, port: freePorts(1)[0]! });

  const own = newSetup();
  const command = [
    executable,
    "dns",
    `--kubeconfig=${kubeconfig}`,
    `--listen=127.0.0.1:${own.port}`,
  ];
  const ours = await start(cleanup, "kubun", command, own);
  const compare = async (peer?: Running) => {
    const lines = new Lines("dns");
    for (let round = 0; round < (quick ? 1 : 3); round++)
      for (const server of peer ? [ours, peer] : [ours])
        await measure(server, server === ours, lines, quick ? 1 : 2);
    return lines.rows(peer?.title ?? null);
  };
  const rows: Row[] = [];
  for (const { name, versionFlag, configure } of peers) {
    const peer = findPeer(name, versionFlag);
    if (!peer) continue;
    await using one = new AsyncDisposableStack();
    const setup = newSetup();
    rows.push(
      ...(await compare(await start(one, peer.title, [peer.path, ...configure(setup)], setup))),
    );
  }
  return rows.length > 0 ? rows : await compare();
}
