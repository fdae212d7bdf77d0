// What has to be true after every step.
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname } from "node:path";
import type * as coordination from "../../../../src/api/gen/coordination/v1.ts";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import type { ClusterStatus } from "../../../../src/cluster/processes/status-socket.ts";
import { eventually } from "../../../../src/testing/until.ts";
import { DEFAULT, get, kubeconfigOf, list, where } from "./api.ts";
import type { Machine } from "./machine.ts";
import type { Model, Part, Place } from "./model.ts";

function assertSame(actual: Iterable<unknown>, expected: Iterable<unknown>, what: string): void {
  const [has, wanted] = [actual, expected].map((items) => [...items].sort().join(", "));
  assert(has === wanted, `${what}: [${has}] instead of [${wanted}]`);
}

/** The documented fields of cluster.json. */
export const recordOf = ({
  machine,
  dir,
}: Place): { pid?: number; server?: string; namespaces?: { holder: { pid: number } } } =>
  JSON.parse(machine.read(`${dir}/cluster.json`) ?? "{}");

/** A machine that moves to a restored cluster gets the backup's data, and sets its own aside. */
export async function awaitRestoredVolumes(model: Model): Promise<void> {
  for (const part of model.parts.filter(({ cluster }) => cluster.generation > 0))
    for (const [file, text] of part.role === "first" ? [] : part.files) {
      const volume = basename(dirname(file));
      const servers = part.isRunning && !part.fate ? model.serversOf(part.cluster) : [];
      for (const { machine, dir } of servers)
        await eventually(() => {
          const waits = existsSync(machine.path(`${dir}/restored-volumes/${volume}`));
          assert(!waits, `${volume} does not reach ${where(part)}`);
        });
      const parent = `${part.dir}/node/volumes`;
      const read = (name: string): string => part.machine.read(`${parent}/${name}/data`) ?? "";
      const isSetAside = readdirSync(part.machine.path(parent)).some(
        (name) => name.startsWith(`.set-aside-${volume}`) && read(name) === text,
      );
      if (isSetAside) part.files.set(file, read(volume));
    }
}

export function checkVolumeData(model: Model): void {
  const own = model.parts.flatMap(({ machine, dir, files }) =>
    [...files].map(([file, text]) => ({ machine, path: `${dir}/${file}`, text })),
  );
  for (const { machine, path, text } of [...own, ...model.lasting])
    assert(
      (machine.read(path) ?? "") === text,
      `volume data is lost or changed: ${machine.name}:${path} should have "${text}"`,
    );
}

/** No command stops, restarts or deletes a cluster that it was not aimed at. */
async function checkProcess(part: Part): Promise<void> {
  assert(part.machine.read(`${part.dir}/cluster.json`), `${where(part)} was deleted`);
  const { pid } = recordOf(part);
  if (part.isRunning) {
    const exists = () =>
      assert(
        part.machine.read(`/proc/${recordOf(part).pid}/cmdline`),
        `${where(part)} has stopped`,
      );
    // A worker restarts by itself to follow a restored cluster.
    const mayRestart = part.role === "worker" && part.cluster.generation > 0;
    await (mayRestart ? eventually(exists) : exists());
    assert(mayRestart || pid === (part.pid ?? pid), `${where(part)} was restarted`);
  } else if (part.role !== "worker")
    await eventually(async () => {
      const { status } = await part.machine.request(kubeconfigOf(part), "GET", "/version");
      assert(
        status !== 200,
        `${where(part)} is ${part.fate ?? "stopped"}, but a server answers to its kubeconfig`,
      );
      assert(
        !part.machine.read(`/proc/${pid}/cmdline`),
        `the process of ${where(part)} has not ended`,
      );
    });
  part.pid = part.isRunning ? pid : undefined;
}

/** Only the request is repeated: its first answer has to be right. */
async function checkObjects(server: Part): Promise<void> {
  const [secrets, claims, version] = await eventually(() =>
    Promise.all([
      list<core.Secret>(server, `${DEFAULT}/secrets`),
      list<core.PersistentVolumeClaim>(server, `${DEFAULT}/persistentvolumeclaims`),
      get<{ minor: string }>(server, "/version"),
    ]),
  );
  const values = secrets.map(({ data }) => atob(data?.name ?? ""));
  const bound = claims
    .filter(({ status }) => status?.phase === "Bound")
    .map(({ metadata }) => metadata.name);
  assertSame(values, server.cluster.secrets, `the Secrets at ${where(server)}`);
  assertSame(bound, server.cluster.claims, `the bound PVCs at ${where(server)}`);
  assertSame([version?.minor], [server.version], `the minor version at ${where(server)}`);
}

export async function checkClusters(model: Model): Promise<void> {
  for (const part of model.parts) await checkProcess(part);
  for (const server of model.servers) await checkObjects(server);
  checkVolumeData(model);
}

/**
 * Every node that runs renews its Lease in its own cluster, and meanwhile none is renewed in
 * another. Takes ten seconds.
 */
export async function checkNodes(model: Model): Promise<void> {
  const renewals = async (server: Part): Promise<Map<unknown, unknown>> => {
    const leases = await list<coordination.Lease>(
      server,
      "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
    );
    return new Map(leases.map(({ metadata, spec }) => [metadata.name, spec?.renewTime]));
  };
  const { servers } = model;
  const before = await eventually(() => Promise.all(servers.map(renewals)));
  await eventually(async () => {
    for (const [i, server] of servers.entries()) {
      const renewed = [...(await renewals(server))]
        .filter(([name, time]) => before[i]!.get(name) !== time)
        .map(([name]) => name);
      const own = model
        .partsOf(server.cluster)
        .flatMap(({ isRunning, hasNode, node }) => (isRunning && hasNode ? node : []));
      assertSame(renewed, own, `the nodes that report to ${where(server)}`);
    }
  });
}

/** The first node's address is in the pod network. */
export async function checkPodNetwork(model: Model): Promise<void> {
  for (const first of model.servers.filter(({ role }) => role === "first")) {
    const node = await eventually(() => get<core.Node>(first, `/api/v1/nodes/${first.node}`));
    const ping = `busybox ping -c1 -W1 ${node?.status?.addresses?.[0]?.address}`;
    for (const { machine } of model.partsOf(first.cluster).filter(({ isRunning }) => isRunning))
      await eventually(async () =>
        assert(
          (await machine.look(ping)).code === 0,
          `the pod network does not lead from ${machine.name} to ${where(first)}`,
        ),
      );
  }
}

export async function checkList(model: Model, machine: Machine): Promise<void> {
  const rows = JSON.parse((await machine.look("kubun list -o json")).stdout) as Record<
    "dataDir" | "status",
    string
  >[];
  const listed = rows.map(({ dataDir, status }) => `${dataDir} ${status}`);
  const expected = model
    .partsOn(machine)
    .map(({ dir, isRunning }) => `${dir} ${isRunning ? "running" : "stopped"}`);
  assertSame(listed, expected, `kubun list on ${machine.name}`);
}

export async function checkStatus(model: Model, part: Part): Promise<void> {
  const { cluster, machine, role } = part;
  const servers = model.serversOf(cluster);
  const messages: string[] = [];
  await eventually(async () => {
    const { code, stdout } = await machine.look(`kubun status -o json ${part.flag}`);
    const { ready, starting, server, nodes, problems = [] } = JSON.parse(stdout) as ClusterStatus;
    const report = `status of ${where(part)} (${problems.map(({ message }) => message).join("; ")})`;
    messages.push(report);
    assert(ready === (code === 0), `the exit code ${code} contradicts the ${report}`);
    if (!part.isRunning || servers.length === 0)
      return assert(!ready, `nothing serves, but the ${report} is ready`);
    assert(!starting, `the ${report} is still "starting"`);
    // A node keeps this condition for five minutes after its disk was full.
    if (
      model.hasAllMembers(cluster) &&
      model.hasAllNodes(cluster) &&
      !report.includes("DiskPressure")
    )
      assert(ready, `the ${report} is not ready`);
    const isServer = ({ machine }: Part): boolean => server.includes(`//${machine.address}:`);
    if (role === "worker")
      return assert(servers.some(isServer), `the ${report} names ${server}, which does not serve`);
    const names = (await list<core.Node>(part, "/api/v1/nodes")).map(
      ({ metadata }) => metadata.name,
    );
    assertSame(names, cluster.nodes, `the Nodes at ${where(part)}`);
    assertSame(
      nodes.map(({ name }) => name),
      names,
      `the nodes in the ${report}`,
    );
    if (servers.some(({ version }) => version !== part.version))
      assert(/upgrade/.test(report), `the ${report} hides an unfinished upgrade`);
  });
  for (const report of messages)
    assert(!report.includes("UDP port"), `there is no firewall, but see the ${report}`);
}

/** Go checks certificates differently from the client of the other checks. */
export async function checkKubectl(server: Part): Promise<void> {
  const { code, stderr } = await server.machine.look(
    `kubectl --kubeconfig ${kubeconfigOf(server)} get --raw ${DEFAULT}`,
  );
  assert(code === 0, `kubectl fails at ${where(server)}: ${stderr}`);
}
