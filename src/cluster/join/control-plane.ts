// The part of `kubun join --control-plane` that needs the token. It ends with a data directory that `up` can start.

import { mkdirSync } from "node:fs";
import { dirname, normalize } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { nodes, resource } from "../../client/resources.ts";
import { ignoreMissing, readmitNode } from "../../controllers/nodejoin/removal.ts";
import { writeDurable } from "../../platform/files.ts";
import { adminSpec } from "../certificates/api-server.ts";
import { Pki } from "../certificates/pki.ts";
import { adminApi } from "../control-plane/machines/admin.ts";
import { type Bundle, downloadBundle, WORKER_TOKEN } from "../control-plane/machines/bundle.ts";
import { EtcdMembers } from "../control-plane/machines/etcd-members.ts";
import { checkVoters } from "../control-plane/machines/learner.ts";
import { newMembership, writeMembership } from "../control-plane/machines/membership.ts";
import { readRecords } from "../control-plane/machines/records.ts";
import { etcdClientTls } from "../control-plane/machines/store-member.ts";
import { machineClaims } from "../machine/claims.ts";
import { freePort } from "../machine/free-port.ts";
import { machinesProblem } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { EtcdSettings } from "../model/spec.ts";
import { SpecError } from "../model/spec-error.ts";
import { checkSupported } from "../model/upgrade.ts";
import type { JoinToken } from "../tokens/text.ts";
import type { Discovered } from "./discovery.ts";
import { addressOf, networkProblem, type WorkerChoices } from "./enroll.ts";

function unpack(dir: DataDir, { files }: Bundle): void {
  for (const [path, content] of Object.entries(files)) {
    if (!/^(pki|spec-files)\//.test(normalize(path))) throw new Error(`the cluster sent a file for ${path}, which kubun does not write`);
    mkdirSync(dirname(dir.file(path)), { recursive: true, mode: 0o700 });
    writeDurable(dir.file(path), Buffer.from(content, "base64"), 0o600);
  }
}

function locateEtcdFiles(dir: DataDir, etcd: EtcdSettings): EtcdSettings {
  const [caFile, certFile, keyFile] = [etcd.caFile, etcd.certFile, etcd.keyFile].map((path) => path && dir.file(path));
  return { ...etcd, caFile, certFile, keyFile };
}

async function checkEtcd(dir: DataDir, endpoints: readonly string[], name: string): Promise<void> {
  const etcd = new EtcdMembers(endpoints, etcdClientTls(dir));
  const members = await etcd.list().catch((error: Error) => {
    const ports = new Set(endpoints.map((url) => new URL(url).port));
    throw new Error(
      `${error.message}: a firewall may block TCP port ${[...ports].join(", ")}; also check 'kubun status' on those machines`,
    );
  });
  await checkVoters(etcd, members, { name, peerUrl: "" });
}

/** Changes nothing in the cluster but the list of removed nodes. If it fails, nothing is left on the machine. */
export async function enrollControlPlane(
  dir: DataDir,
  server: string,
  token: JoinToken,
  found: Discovered,
  choices: WorkerChoices,
): Promise<void> {
  if (token.key === undefined) throw new UsageError(WORKER_TOKEN);
  const problem = machinesProblem(found.settings) ?? networkProblem(found.settings, machineClaims(undefined));
  if (problem) throw new UsageError(problem);
  const name = choices.nodeName ?? found.nodeName ?? nodeNameOf();
  if (name !== (found.nodeName ?? name)) throw new SpecError(`{nodes.name} ${name}: the token is only for the node ${found.nodeName}`);
  const bundle = await downloadBundle(found.transport, token.id, token.key);
  const { spec, port } = bundle;
  await freePort("0.0.0.0", port).catch(() => {
    throw new UsageError(`TCP port ${port} is in use on this machine, and all API servers of a cluster need the same port`);
  });
  const joinedControlPlane = { address: await addressOf(server, choices.nodeIp) };
  const settings = { ...spec, ...choices, etcd: spec.etcd && locateEtcdFiles(dir, spec.etcd), nodeName: name, joinedControlPlane };
  checkSupported(spec, "the cluster");
  const cluster = dir.create({ ...settings, port });
  try {
    unpack(dir, bundle);
    Pki.open(dir.file("pki")).leaf(adminSpec);
    using api = adminApi(dir, cluster, [server]);
    const records = await readRecords(api);
    if (records.has(name) || (found.nodeName !== name && (await resource(api, nodes).get(name).catch(ignoreMissing)))) {
      throw new SpecError(
        `the cluster already has a node named ${name}: choose another name with {nodes.name}, or run 'kubun machines remove ${name}' on a control plane machine if this machine replaces it`,
      );
    }
    const endpoints = Array.from(records.values(), ({ etcd }) => etcd).filter((url) => url !== undefined);
    if (!spec.etcd) await checkEtcd(dir, endpoints, name);
    await readmitNode(api, name);
    // Last: without it, the directory counts as the remains of an interrupted join.
    writeMembership(dir, { ...newMembership(), joining: { server, endpoints } });
  } catch (error) {
    await dir.purge();
    throw error;
  }
}
