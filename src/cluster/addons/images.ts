// The registry, and the copying of imported images to new nodes. Both run on the machine on which
// the cluster was created.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { SpecError } from "../../components/model/spec-error.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { readText, writeDurable } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { rawErrorResponse } from "../../registry/raw-error.ts";
import { EVERYONE, FIRST_REGISTRY_PORT, OTHER_USER_MESSAGE } from "../../registry/settings.ts";
import { fetchSettings } from "../credentials/tokens/published.ts";
import type { RegistryProgramSettings } from "../images/registry-program.ts";
import { ImageSync } from "../images/sync.ts";
import { registryListener } from "../machine/cluster-listeners.ts";
import { listeners } from "../machine/listeners.ts";
import type { HostPorts } from "../machine/namespaces/host-ports.ts";
import { PortReservation } from "../machine/port-reservation.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { nodeHome, nodeName } from "../model/node-layout.ts";
import { registryUsersOf } from "../model/registry-users.ts";
import { remedy } from "../model/remedy.ts";
import { readSourceUse } from "../model/source-use.ts";
import { addonRunDir } from "../processes/addon-files.ts";
import { AddonProcess } from "../processes/addon-process.ts";
import { type ControlPlaneContext, placementOf } from "./addon.ts";
import { publishRegistryHosting } from "./registry-hosting.ts";

/**
 * Whether this machine created the cluster. Defaults to true if the published settings can't be
 * read, because joining needs them.
 */
const isFirstMachine = ({ api, cluster }: ControlPlaneContext): Promise<boolean> =>
  fetchSettings(api).then(
    ({ firstNode }) => firstNode === nodeName(cluster, 0),
    () => true,
  );

export async function startImageSync(context: ControlPlaneContext): Promise<void> {
  const { api, dir, cluster, addHiddenComponent } = context;
  // An external runtime may hold unrelated images, which must not be copied to other nodes.
  if (context.runtimeSocket === undefined || !(await isFirstMachine(context))) return;
  const sync = new ImageSync(api, dir.path, nodeName(cluster, 0));
  addHiddenComponent(sync);
  await sync.start(context.hadNodes);
}

const socketOf = ({ runDir }: ClusterFile): string => join(addonRunDir(runDir, "registry"), "http");

/** Opens the port on the machine, for a cluster in namespaces. False if it is in use there. */
async function publish(hostPorts: HostPorts, cluster: ClusterFile, port: number): Promise<boolean> {
  const from = { host: "127.0.0.1", port };
  const users = registryUsersOf(cluster);
  const refusal = rawErrorResponse(403, "DENIED", OTHER_USER_MESSAGE);
  const forward =
    users === EVERYONE ? { from, to: from } : { from, path: socketOf(cluster), users, refusal };
  const errors = await hostPorts.publish("registry", [forward]).catch((error: Error) => {
    throw new SpecError(
      `the port forwarder did not restrict the registry's port (${error.message}): run ${remedy("down")}, and start the cluster again`,
    );
  });
  return errors[port] === undefined;
}

/**
 * Chooses the registry's port. A saved port is reused after a restart, because image references
 * such as localhost:5000/app contain it.
 */
async function portOf(
  { dir, cluster, hostPorts }: ControlPlaneContext,
  reservation: PortReservation,
): Promise<number> {
  const fixedPort = cluster.registryPort || Number(readText(dir.file("registry/port")) ?? 0);
  const portsInUse = new Set([
    ...listeners().map(({ port }) => port),
    ...(readSourceUse(dir.path)?.ownPorts ?? []),
  ]);
  let port = fixedPort || FIRST_REGISTRY_PORT;
  const tryPublish = async () => !hostPorts || (await publish(hostPorts, cluster, port));
  const isFree = async () =>
    !portsInUse.has(port) && reservation.tryReserve(port) && (await tryPublish());
  while (!fixedPort && !(await isFree())) port++;
  if (!(await tryPublish()))
    throw new SpecError(
      `the registry's port ${port} is in use: choose another port with {registry.port}`,
    );
  mkdirSync(dir.file("registry"), { recursive: true, mode: 0o700 });
  return port;
}

export async function startRegistry(context: ControlPlaneContext, nodeIp: string): Promise<void> {
  const { dir, cluster, plane, api, runtimeSocket, renewal, progress, addComponent, runSetupTask } =
    context;
  if (!(await isFirstMachine(context))) return;
  const users = registryUsersOf(cluster);
  // Until the registry listens, a cluster that starts at the same time would choose the same port.
  const reservation = new PortReservation();
  using _ = { [Symbol.dispose]: () => reservation.release() };
  const settings: RegistryProgramSettings = {
    dir: dir.file("registry"),
    port: await portOf(context, reservation),
    users,
    socket: context.hostPorts && socketOf(cluster),
    // The image's entrypoint sets this. It is no setting of the cluster, because the address
    // changes with the container.
    publishedHost:
      users === EVERYONE && !context.hostPorts ? process.env.KUBUN_CONTAINER_IP : undefined,
    node:
      runtimeSocket === undefined
        ? undefined
        : { dir: nodeHome(dir, cluster, 0).dir, runtimeSocket },
    nodeIp,
    caFile: dir.file("pki/ca.crt"),
    certFile: renewal.issue(plane.pki, {
      name: "registry",
      commonName: "kubun-registry",
      hosts: [nodeIp],
    }).path,
  };
  new PortClaims(cluster.id).listen("registry", [registryListener(settings.port)]);
  const registry = new AddonProcess({ ...placementOf(context), name: "registry", settings });
  addComponent(registry);
  await progress.run(
    registry.name,
    () => registry.start(),
    () => `localhost:${settings.port}`,
  );
  writeDurable(dir.file("registry/port"), String(settings.port));
  await runSetupTask("registry-hosting", async () => {
    if (await publishRegistryHosting(api, settings.port)) return;
    logger("registry").warn(
      "The ConfigMap kube-public/local-registry-hosting is the user's; tools and joined nodes will not find the registry",
    );
  });
}
