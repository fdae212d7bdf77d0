// The control planes that the scenario runs on.
import { join } from "node:path";
import { timestamp } from "../../src/api/rules/time.ts";
import { FAKE_NODE_ANNOTATION } from "../../src/api/rules/well-known.ts";
import { DEFAULT_VERSION } from "../../src/api/version.ts";
import { ensureNodes } from "../../src/simulation/nodes.ts";
import { simulationOptions } from "../../src/simulation/settings.ts";
import { freePorts } from "../../src/testing/ports.ts";
import { ok, pidOf } from "../cluster.ts";
import { findPeer, type Peer } from "../peers.ts";
import { until } from "../processes.ts";
import { Kubun } from "../tasks/kubun.ts";
import { connect, scratchDirectory, TIMEOUT } from "../tasks/task.ts";
import { spawn, Upstream } from "../tasks/upstream.ts";

export interface Size {
  nodes: number;
  pods: number;
  compactionSeconds: number;
}

export interface ControlPlane {
  kubeconfig: string;
  /** The processes whose CPU time and memory count, with those of etcd. */
  pids(): readonly number[];
  /** KWOK goes on renewing the Lease of a node that has lost its annotation. */
  cannotLoseNodes?: boolean;
  /** The file of KUBUN_PROFILE. */
  profile?: string;
  backUp?(): Promise<unknown>;
  /** Sends SIGKILL, and resolves when the whole cluster is ready again. */
  crash?(): Promise<unknown>;
}

export interface Side {
  title: string;
  start(parts: AsyncDisposableStack, size: Size): Promise<ControlPlane>;
}

const compactionArgument = ({ compactionSeconds }: Size): string =>
  `etcd-compaction-interval=${compactionSeconds}s`;

/**
 * A pod with its share of Events and endpoints takes 13 kB, so 150,000 fill the default quota. The
 * rollouts write 4 GB in two intervals: with much less room, early compactions would come first, and
 * leave nothing to the periodic ones.
 */
const quotaFlags = ({ pods }: Size): string[] => (pods > 100_000 ? ["--etcd-quota=16Gi"] : []);

/** Three members with etcd's defaults. Unlike those of the tests, they sync their writes. */
async function startMembers(
  parts: AsyncDisposableStack,
  etcd: Peer,
): Promise<{ urls: string[]; pids: number[] }> {
  const dir = scratchDirectory(parts);
  const urls = freePorts(6).map((port) => `http://127.0.0.1:${port}`);
  const peers = urls.splice(3);
  const pids = urls.map((url, i) =>
    spawn(parts, [
      etcd.path,
      `--name=m${i}`,
      `--data-dir=${dir}/m${i}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peers[i]}`,
      `--initial-advertise-peer-urls=${peers[i]}`,
      `--initial-cluster=${peers.map((peer, n) => `m${n}=${peer}`).join()}`,
    ]),
  );
  for (const url of urls) {
    const isHealthy = async () =>
      (await fetch(`${url}/health`).catch(() => undefined))?.ok || undefined;
    await until("etcd is not healthy", 60, isHealthy, 100);
  }
  return { urls, pids };
}

/** KWOK checks no pod, and records no Events. */
const LIKE_KWOK = "--strict-nodes=false";

/** @param etcd replaces the built-in one */
export const kubunSide = (title: string, program: string, etcd?: Peer): Side => ({
  title,
  async start(parts, size) {
    const members = etcd && (await startMembers(parts, etcd));
    const profile = join(scratchDirectory(parts), "profile.jsonl");
    const flags = [
      "--control-plane-only",
      `--simulated-nodes=${size.nodes}`,
      LIKE_KWOK,
      `--apiserver-arg=${compactionArgument(size)}`,
      ...(members ? [`--etcd-servers=${members.urls.join()}`] : quotaFlags(size)),
    ];
    const data = await new Kubun(program).up(parts, flags, { KUBUN_PROFILE: profile });
    const run = (...args: string[]): Promise<string> =>
      ok([program, ...args, `--data-dir=${data}`]);
    return {
      kubeconfig: join(data, "admin.kubeconfig"),
      pids: () => [pidOf(data), ...(members?.pids ?? [])],
      profile,
      backUp: () => run("backup", join(scratchDirectory(parts), "backup")),
      crash() {
        process.kill(pidOf(data), "SIGKILL");
        const isReady = () => run("status").catch(() => undefined);
        return until("the cluster does not restart", TIMEOUT, isReady, 1000);
      },
    };
  },
});

async function startKwok(
  parts: AsyncDisposableStack,
  kwok: Peer,
  kubeconfig: string,
  nodes: number,
): Promise<void> {
  spawn(parts, [
    kwok.path,
    `--kubeconfig=${kubeconfig}`,
    `--manage-nodes-with-annotation-selector=${FAKE_NODE_ANNOTATION}=fake`,
    "--node-lease-duration-seconds=40",
  ]);
  const template = {
    version: DEFAULT_VERSION,
    capacity: simulationOptions.nodeCapacity.fallback,
    zones: simulationOptions.nodeZones.fallback,
    taints: [],
    isStrict: undefined,
    nextAddress: () => undefined,
  };
  await ensureNodes(await connect(parts, kubeconfig), [], nodes, template, timestamp(Date.now()));
}

/**
 * The simulator's cost does not count, though it does for kubun. KWOK reads its stages from
 * $KWOK_WORKDIR/kwok.yaml.
 * @param kubun the executable, which simulates the nodes if there is no KWOK
 */
export function upstreamSide(kubun: string): Side | undefined {
  const upstream = Upstream.find(kubun);
  if (!upstream) return undefined;
  const kwok = findPeer("kwok");
  return {
    title: `${upstream.title}, ${kwok?.title ?? "kubun simulate"}`,
    async start(parts, size) {
      const { kubeconfig, pids } = await upstream.controlPlane(parts, [
        `--${compactionArgument(size)}`,
      ]);
      if (kwok) await startKwok(parts, kwok, kubeconfig, size.nodes);
      else
        spawn(parts, [
          kubun,
          "simulate",
          `--kubeconfig=${kubeconfig}`,
          `--simulated-nodes=${size.nodes}`,
          LIKE_KWOK,
        ]);
      return { kubeconfig, pids: () => pids, cannotLoseNodes: kwok !== undefined };
    },
  };
}
