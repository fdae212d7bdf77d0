// The effects of etcd's flags, with Debian's etcd and kubun's.
//
// @reads src/components/etcd/ src/store/member/upstream-guard.ts
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { unusedEtcdFlags, unusedGates } from "../../../src/components/etcd/unused.ts";
import { issueCertificate, type KeyPair } from "../../../src/platform/crypto/certificate.ts";
import { mustRun, run } from "../../../src/platform/process.ts";
import { etcdctlEnv } from "../../../src/testing/etcd.ts";
import { executable } from "../../../src/testing/executable.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { DEADLINE, eventually } from "../../../src/testing/until.ts";
import {
  codeOf,
  get,
  type RequestOptions,
  type Side,
  sides,
  silentValuesOf,
  Workspace,
} from "./programs.ts";

setDefaultTimeout(2 * DEADLINE);

const validity = {
  notBefore: new Date(Date.now() - 60_000),
  notAfter: new Date(Date.now() + 7.2e6),
};
const ca = issueCertificate({ commonName: "ca", isCa: true, ...validity });
const issue = (name: string): KeyPair =>
  issueCertificate(
    {
      commonName: name,
      usages: ["serverAuth", "clientAuth"],
      hosts: [name, "127.0.0.1"],
      ...validity,
    },
    ca,
  );

function member(side: Side, space: Workspace, scheme = "http", ports = freePorts(3)) {
  const [client, peer] = ports.map((port) => `${scheme}://127.0.0.1:${port}`) as [string, string];
  const metrics = `http://127.0.0.1:${ports[2]}`;
  const dir = join(space.dir, `data-${ports[2]}`);
  const command = [
    ...(side === "upstream" ? ["etcd"] : [executable, "etcd"]),
    ...[`--data-dir=${dir}`, `--listen-metrics-urls=${metrics}`],
    ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
    ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
    `--initial-cluster=default=${peer}`,
  ];
  const start = (...flags: string[]) => space.start([...command, ...flags], `${metrics}/health`);
  const etcdctl = (...words: string[]): Promise<string> =>
    mustRun(["etcdctl", `--endpoints=${client}`, ...words], {
      env: { ...process.env, ...etcdctlEnv },
    });
  return { etcdctl, metrics, client, peer, dir, command, start };
}

/** Upstream ends the connection of a refused client, and kubun answers 403. */
const isServed = (url: string, options: RequestOptions): Promise<boolean> =>
  codeOf(url, options).then(
    (code) => code !== 403 && code !== 421,
    () => false,
  );

async function revocationList(space: Workspace, revoked: KeyPair): Promise<string> {
  const { serialNumber } = new X509Certificate(revoked.cert);
  const index = space.file(
    "index",
    `R\t491231000000Z\t200101000000Z\t${serialNumber}\tunknown\t/CN=a\n`,
  );
  const config = space.file(
    "openssl.cnf",
    `[ca]\ndefault_ca=a\n[a]\ndatabase=${index}\ndefault_md=sha256\n`,
  );
  const [cert, key] = space.pair("ca", ca);
  const sign = ["-config", config, "-cert", cert, "-keyfile", key, "-crldays", "1"];
  return space.file("crl", await mustRun(["openssl", "ca", "-gencrl", ...sign]));
}

function tlsFlags(space: Workspace): string[] {
  const [cert, key] = space.pair("member", issue("member"));
  const trusted = space.file("ca.crt", ca.cert);
  return ["", "peer-"].flatMap((prefix) => [
    ...[`--${prefix}cert-file=${cert}`, `--${prefix}key-file=${key}`],
    ...[`--${prefix}trusted-ca-file=${trusted}`, `--${prefix}client-cert-auth`],
  ]);
}

/** The values that kubun accepts silently, of the flags that Debian's etcd 3.4 has. */
const silentValues = [
  ...["initial-election-tick-advance=true", "discovery-fallback=exit", "discovery-fallback=proxy"],
  ...["pre-vote=true", "enable-v2=false", "enable-pprof=false", "proxy=off"],
  "experimental-enable-lease-checkpoint=false",
];

/** Those of later versions. Each turns off what kubun lacks, or asks for what it always does. */
const laterSilentValues = [
  ...["socket-reuse-address=true", "disable-log-sampling=true"],
  ...["not-yet", "write-only", "write-only-drop-data", "gone"].map(
    (stage) => `v2-deprecation=${stage}`,
  ),
  ...["", "experimental-"].flatMap((prefix) => [
    `${prefix}memory-mlock=false`,
    `${prefix}bootstrap-defrag-threshold-megabytes=0`,
    `${prefix}enable-distributed-tracing=false`,
  ]),
  "experimental-enable-lease-checkpoint-persist=false",
  "experimental-txn-mode-write-with-shared-buffer=true",
  "experimental-stop-grpc-service-on-defrag=false",
];

const silentGates = [
  ...["AllAlpha=false", "AllBeta=false", "LeaseCheckpoint=false", "LeaseCheckpointPersist=false"],
  ...[
    "SetMemberLocalAddr=false",
    "StopGRPCServiceOnDefrag=false",
    "TxnModeWriteWithSharedBuffer=true",
  ],
];

test("each value that is accepted silently is in a test here", () => {
  expect(silentValuesOf(unusedEtcdFlags).sort()).toEqual(
    [...silentValues, ...laterSilentValues].sort(),
  );
  expect(silentValuesOf(unusedGates)).toEqual(silentGates);
});

for (const side of sides)
  describe.skipIf(lacks("etcd", "etcdctl", "openssl"))(side, () => {
    test("--wal-dir= is unset, and --initial-cluster may name the advertised address", async () => {
      await using space = new Workspace();
      const { peer, etcdctl, start } = member(side, space);
      // In lower case, upstream does not resolve this name.
      const named = peer.replace("127.0.0.1", "LOCALHOST");
      await start(
        "--wal-dir=",
        "--discovery-srv=",
        "--enable-v2",
        `--initial-cluster=default=${named}`,
      );
      expect(await etcdctl("member", "list")).toMatch(new RegExp(named, "i"));
    });

    test("with the silent values, there is no v2 API, profile or locked memory, and a restart binds the ports at once", async () => {
      await using space = new Workspace();
      const { client, etcdctl, start } = member(side, space);
      const later = [...laterSilentValues, `feature-gates=${silentGates.join()}`];
      const flags = [...silentValues, ...(side === "kubun" ? later : [])].map(
        (each) => `--${each}`,
      );
      const first = await start(...flags);
      expect(first.log()).not.toMatch(/ is (ignored|not enforced)/);
      for (const path of ["/v2/keys", "/debug/pprof/"])
        expect(await codeOf(client + path), path).toBe(404);
      expect(readFileSync(`/proc/${first.pid}/status`, "utf8")).toMatch(/VmLck:\s+0 kB/);
      await etcdctl("put", "a", "kept");
      expect(await etcdctl("defrag")).toContain("Finished defragmenting");
      // The server has closed connections, which keep its port in TIME_WAIT.
      await first.end("SIGKILL");
      await start(...flags);
      expect(await etcdctl("get", "a")).toContain("kept");
    });

    test("with --pre-vote=true, a member that has lost its quorum keeps its term", async () => {
      await using space = new Workspace();
      const { metrics, etcdctl, start } = member(side, space);
      await start("--pre-vote=true", "--heartbeat-interval=10", "--election-timeout=50");
      const term = async (): Promise<number> =>
        JSON.parse(await etcdctl("endpoint", "status", "-w", "json"))[0].Status.raftTerm;
      const before = await term();
      await etcdctl("member", "add", "absent", `--peer-urls=http://127.0.0.1:${freePorts(1)[0]}`);
      await eventually(async () =>
        expect(await (await get(`${metrics}/metrics`)).text()).toContain(
          "etcd_server_has_leader 0",
        ),
      );
      // A write fails only after many election timeouts.
      await expect(etcdctl("put", "a", "b", "--command-timeout=1s")).rejects.toThrow();
      expect(await term()).toBe(before);
    });

    test("a member with data ignores --initial-cluster", async () => {
      await using space = new Workspace();
      const { start } = member(side, space);
      await (await start()).end("SIGTERM");
      expect((await start("--initial-cluster=default=http://127.0.0.1:1")).running).toBe(true);
    });

    test("--client-crl-file and --peer-crl-file refuse a revoked certificate", async () => {
      await using space = new Workspace();
      const { client, peer, start } = member(side, space, "https");
      const revoked = issue("revoked");
      const list = await revocationList(space, revoked);
      await start(...tlsFlags(space), `--client-crl-file=${list}`, `--peer-crl-file=${list}`);
      const valid = issue("valid");
      for (const url of [`${client}/version`, `${peer}/version`])
        expect([
          await isServed(url, { client: valid }),
          await isServed(url, { client: revoked }),
        ]).toEqual([true, false]);
      await revocationList(space, valid);
      expect(await isServed(`${client}/version`, { client: valid })).toBe(false);
      rmSync(list);
      expect(await isServed(`${client}/version`, { client: issue("third") })).toBe(false);
    });

    test("--client-cert-allowed-hostname admits only that name", async () => {
      await using space = new Workspace();
      const { client, start } = member(side, space, "https");
      await start(...tlsFlags(space), "--client-cert-allowed-hostname=member");
      const served = (name: string) => isServed(`${client}/version`, { client: issue(name) });
      expect([await served("member"), await served("other")]).toEqual([true, false]);
    });

    test("--host-whitelist checks HTTP requests, but not gRPC", async () => {
      await using space = new Workspace();
      const { client, etcdctl, start } = member(side, space);
      await start("--host-whitelist=a.test");
      const served = (host: string) => isServed(`${client}/version`, { headers: { host } });
      expect([await served("a.test:1"), await served("b.test")]).toEqual([true, false]);
      expect(await etcdctl("put", "a", "b")).toContain("OK");
    });
  });

describe("flags that Debian's etcd 3.4 lacks", () => {
  test("--log-format=json writes etcd's keys", async () => {
    await using space = new Workspace();
    const started = await member("kubun", space).start("--log-format=json");
    await eventually(() => {
      const entries = started
        .log()
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line));
      const ready = {
        level: "info",
        msg: "ready to serve client requests",
        ts: expect.any(String),
      };
      expect(entries).toContainEqual(expect.objectContaining(ready));
    });
  });

  test("--enable-log-rotation rotates the file at its size", async () => {
    await using space = new Workspace();
    const log = space.file("etcd.log", "x".repeat(1024 * 1024));
    const limits = '--log-rotation-config-json={"maxsize": 1}';
    await member("kubun", space).start(`--log-outputs=${log}`, "--enable-log-rotation", limits);
    await eventually(() =>
      expect(readdirSync(space.dir).filter((name) => /^etcd-.*log$/.test(name))).toHaveLength(1),
    );
  });

  test("--warning-unary-request-duration logs a slower request", async () => {
    await using space = new Workspace();
    const { start, etcdctl } = member("kubun", space);
    const started = await start("--experimental-warning-unary-request-duration=1ns");
    await etcdctl("put", "a", "b");
    await eventually(() =>
      expect(started.log()).toContain('Slow request method="/etcdserverpb.KV/Put"'),
    );
  });

  test("--compaction-batch-limit sets the number of batches, and --compaction-sleep-interval holds the next back", async () => {
    await using space = new Workspace();
    const batchesOf = async (physical: string[], ...flags: string[]): Promise<number> => {
      const { start, etcdctl, metrics } = member("kubun", space);
      await start("--compaction-batch-limit=2", ...flags);
      for (let i = 0; i < 6; i++) await etcdctl("put", "a", "b");
      await etcdctl("compact", "7", ...physical);
      const text = await (await get(`${metrics}/metrics`)).text();
      return Number(/^etcd_debugging_mvcc_db_compaction_pause\w+_count (\d+)/m.exec(text)?.[1]);
    };
    expect(await batchesOf(["--physical"])).toBe(3);
    expect(await batchesOf([], "--compaction-sleep-interval=1h")).toBe(1);
  });

  test("--socket-reuse-port lets a second member listen", async () => {
    await using space = new Workspace();
    const [client, peer, ...metrics] = freePorts(4) as [number, number, ...number[]];
    for (const port of metrics) {
      const started = await member("kubun", space, "http", [client, peer, port]).start(
        "--socket-reuse-port",
      );
      expect(started.running).toBe(true);
    }
  });
});

test.skipIf(lacks("etcd", "etcdctl"))(
  "upstream's etcd does not start on kubun's data, which stays usable",
  async () => {
    await using space = new Workspace();
    const ports = freePorts(3);
    const ours = member("kubun", space, "http", ports);
    const etcdctl = (...words: string[]) =>
      mustRun(["etcdctl", `--endpoints=${ours.client}`, ...words], {
        env: { ...process.env, ...etcdctlEnv },
      });
    const first = await ours.start();
    await etcdctl("put", "a", "kept");
    const snapshot = join(space.dir, "snapshot");
    await etcdctl("snapshot", "save", snapshot);
    await first.end("SIGKILL");
    const restored = join(space.dir, "restored");
    await mustRun([executable, "etcd", "snapshot", "restore", snapshot, `--data-dir=${restored}`]);

    for (const dir of [ours.dir, restored]) {
      const { code } = await run([
        ...member("upstream", space, "http", ports).command,
        `--data-dir=${dir}`,
      ]);
      expect([code, existsSync(join(dir, "member"))]).toEqual([1, false]);
    }
    await ours.start();
    expect(await etcdctl("get", "a")).toContain("kept");
  },
);
