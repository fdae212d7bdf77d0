// The part of `kubun join --control-plane` that needs the token. It ends with a data directory that
// `up` can start.

import { existsSync, mkdirSync, renameSync } from "node:fs";
import { dirname, normalize } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { familyOf } from "../../api/rules/ip.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { nodes, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { readmitNode } from "../../controllers/nodejoin/removal.ts";
import { openCommands } from "../../network/firewall/blocked-ports.ts";
import { writeDurable } from "../../platform/files.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { urlPort } from "../../platform/url-port.ts";
import { adminApi } from "../control-plane/machines/admin.ts";
import {
  type Bundle,
  downloadBundle,
  WORKER_TOKEN_MESSAGE,
} from "../control-plane/machines/bundle.ts";
import { EtcdMembers } from "../control-plane/machines/etcd-members.ts";
import { fetchGeneration } from "../control-plane/machines/fence.ts";
import { checkVoters } from "../control-plane/machines/learner.ts";
import {
  type Membership,
  newMembership,
  readMembership,
  writeMembership,
} from "../control-plane/machines/membership.ts";
import { readMachineRecords } from "../control-plane/machines/records.ts";
import { PRE_RECOVERY_DIR } from "../control-plane/machines/recover.ts";
import { SERVERS_FILE } from "../control-plane/machines/server-list.ts";
import { etcdClientTls } from "../control-plane/machines/store-member.ts";
import { Pki } from "../credentials/pki.ts";
import type { JoinToken } from "../credentials/tokens/text.ts";
import { freePort } from "../machine/choose-port.ts";
import { cidrsUsedOnMachine } from "../machine/claims.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { multiMachineConflict } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { explainFullDisk } from "../model/full-disk.ts";
import { HISTORY_DIR } from "../model/history-settings.ts";
import { nodeName } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import type { EtcdSettings } from "../model/spec.ts";
import { pickSpec, withSpec } from "../model/spec-values.ts";
import { checkSupported } from "../model/upgrade.ts";
import type { DiscoveryResult } from "./discovery.ts";
import { createExclusively, networkProblem, resolveNodeAddress } from "./enroll.ts";
import { type JoinNodeOptions, storedOptions } from "./worker-dir.ts";

function unpack(dir: DataDir, { files }: Bundle): void {
  for (const [path, content] of Object.entries(files)) {
    if (!/^(pki|spec-files)\//.test(normalize(path)))
      throw new Error(`the cluster sent a file for ${path}, which kubun does not write`);
    mkdirSync(dirname(dir.file(path)), { recursive: true, mode: 0o700 });
    writeDurable(dir.file(path), Buffer.from(content, "base64"), 0o600);
  }
}

function locateEtcdFiles(dir: DataDir, etcd: EtcdSettings): EtcdSettings {
  const [caFile, certFile, keyFile] = [etcd.caFile, etcd.certFile, etcd.keyFile].map(
    (path) => path && dir.file(path),
  );
  return { ...etcd, caFile, certFile, keyFile };
}

const ETCD_PEER_PORT = 2380;

async function checkEtcd(dir: DataDir, endpoints: readonly string[], name: string): Promise<void> {
  const etcd = new EtcdMembers(endpoints, etcdClientTls(dir));
  const members = await etcd.list().catch((error: Error) => {
    const ports = new Set(endpoints.map(urlPort));
    throw new Error(
      `${error.message}: a firewall may block TCP port ${[...ports].join(", ")}; also check 'kubun status' on those machines. To open the ports, run one of these there:${openCommands([...ports, ETCD_PEER_PORT])}`,
    );
  });
  await checkVoters(etcd, members, { name, peerUrl: "" });
}

/** A server whose CA and token have been verified. */
export interface VerifiedJoinTarget {
  server: string;
  token: JoinToken;
  discovery: DiscoveryResult;
}

/**
 * Validates the join and downloads the cluster's bundle, without changing anything. Returns the
 * bundle and this machine's settings.
 *
 * @param previous this machine's cluster file, if the machine rejoins after the cluster was
 *   restored or recovered
 */
async function prepare(
  dir: DataDir,
  { server, token, discovery }: VerifiedJoinTarget,
  options: JoinNodeOptions,
  previous?: ClusterFile,
) {
  if (token.key === undefined) throw new UsageError(WORKER_TOKEN_MESSAGE);
  // A machine that moves to a newer generation already has routes to these CIDRs.
  const problem =
    multiMachineConflict(discovery.settings) ??
    networkProblem(discovery.settings, previous ? [] : cidrsUsedOnMachine(undefined));
  if (problem) throw new UsageError(problem);
  const name = options.nodeName ?? discovery.nodeName ?? nodeNameOf();
  if (name !== (discovery.nodeName ?? name))
    throw new SpecError(
      `{nodes.name} ${name}: the token is only for the node ${discovery.nodeName}`,
    );
  const bundle = await downloadBundle(discovery.transport, token.id, token.key);
  const { spec, port } = bundle;
  if (port !== previous?.port)
    await freePort("0.0.0.0", port).catch(() => {
      throw new UsageError(
        `TCP port ${port} is in use on this machine, and all API servers of a cluster need the same port`,
      );
    });
  checkSupported(spec, "the cluster");
  const joinedControlPlane = {
    address: await resolveNodeAddress(server, options.nodeIp, familyOf(discovery.settings.podCidr)),
  };
  // The generation is not taken from the bundle, because a token can outlive a recovery.
  const generation = (await fetchGeneration(server, discovery.ca)) || undefined;
  const etcd = spec.etcd && locateEtcdFiles(dir, spec.etcd);
  return {
    bundle,
    settings: {
      ...spec,
      ...storedOptions(options),
      etcd,
      nodeName: name,
      joinedControlPlane,
      port,
      generation,
    },
  };
}

/**
 * Builds the membership record without changing anything. Throws a UsageError if the node's name is
 * taken.
 */
async function buildMembership(
  api: ApiTransport,
  server: string,
  name: string,
  mayReplaceNode: boolean,
): Promise<Membership> {
  const records = await readMachineRecords(api);
  if (
    records.has(name) ||
    (!mayReplaceNode && (await resource(api, nodes).get(name).catch(ignoreNotFound)))
  ) {
    throw new SpecError(
      `the cluster already has a node named ${name}: choose another name with {nodes.name}, or run 'kubun machines remove ${name}' on a control plane machine if this machine replaces it`,
    );
  }
  if (records.size === 0)
    throw new UsageError(
      "the token is from before the cluster was restored: create another with 'kubun token create --control-plane'",
    );
  const endpoints = Array.from(records.values(), ({ etcd }) => etcd).filter(
    (url) => url !== undefined,
  );
  return { ...newMembership(), joinedBy: server, joining: { server, endpoints } };
}

/**
 * Creates the data directory of a joining control plane machine. In the cluster, it changes only
 * the list of removed nodes. If it fails, nothing new is left on the machine.
 */
export async function enrollControlPlane(
  dir: DataDir,
  target: VerifiedJoinTarget,
  options: JoinNodeOptions,
): Promise<void> {
  const { server, discovery } = target;
  const { bundle, settings } = await prepare(dir, target, options);
  const name = settings.nodeName;
  const cluster = createExclusively(dir, settings);
  try {
    unpack(dir, bundle);
    const { adminSpec } = (await distributionOf(cluster)).controlPlane(dir);
    Pki.open(dir.file("pki")).leaf(adminSpec);
    using api = adminApi(dir, cluster, [server]);
    const membership = await buildMembership(api, server, name, discovery.nodeName === name);
    if (!settings.etcd) await checkEtcd(dir, membership.joining!.endpoints, name);
    await readmitNode(api, name);
    // The record is written last. Without it, the directory counts as the remains of an interrupted
    // join.
    writeMembership(dir, membership);
  } catch (error) {
    await dir.purge({ keepsVolumes: true });
    throw explainFullDisk(error, dir.path);
  }
}

/**
 * Stops a control plane machine, and prepares it to join a newer generation of its cluster. It
 * keeps its node, images and volumes, and its etcd data in {@link PRE_RECOVERY_DIR}. If it is
 * interrupted, it can be run again.
 */
export async function rejoinControlPlane(
  dir: DataDir,
  previous: ClusterFile,
  target: VerifiedJoinTarget,
  stop: () => Promise<unknown>,
): Promise<void> {
  const { server } = target;
  const { runtime, runtimeEndpoint, nodeIp, nodes: count = 1 } = previous;
  if (runtime === "none" || count > 1)
    throw new UsageError(
      `a machine that joins has exactly one node: run ${remedy("leave --force --keep-volumes")} first`,
    );
  const name = nodeName(previous, 0);
  const { bundle, settings } = await prepare(dir, target, { nodeIp, nodeName: name }, previous);
  using api = adminApi(dir, { ...previous, generation: settings.generation }, [server]);
  const membership = await buildMembership(api, server, name, true);
  await readmitNode(api, name);
  await stop();
  writeMembership(dir, { ...readMembership(dir)!, supersededBy: server });
  if (existsSync(dir.file("etcd"))) {
    await removeTree(dir.file(PRE_RECOVERY_DIR));
    renameSync(dir.file("etcd"), dir.file(PRE_RECOVERY_DIR));
  }
  for (const path of [HISTORY_DIR, SERVERS_FILE, "pki/etcd"]) await removeTree(dir.file(path));
  unpack(dir, bundle);
  // A record without `server` marks a machine that has never had etcd data.
  dir.update((record) =>
    withSpec(
      { ...record, server: undefined },
      {
        ...pickSpec(previous, ({ scope }) => scope === "machine"),
        ...settings,
        runtime,
        runtimeEndpoint,
      },
    ),
  );
  writeMembership(dir, membership);
}
