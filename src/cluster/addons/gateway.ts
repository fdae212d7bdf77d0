// The controller for Ingress and Gateway API.
import { withDefaults } from "../../api/options/settings.ts";
import { isNotFound } from "../../api/status.ts";
import { type Collection, resource, services } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { gatewayClasses } from "../../gateway/model/api.ts";
import { tryBind } from "../../gateway/model/host-ports.ts";
import {
  CLASS_NAME,
  CONTROLLER,
  ingressClasses,
  SERVICE_LABEL,
} from "../../gateway/model/ownership.ts";
import { type GatewaySettings, gatewayOptions } from "../../gateway/settings.ts";
import { clientRecordDirOf } from "../../network/relay/client-records.ts";
import { firstNodeAddress, nodeName } from "../model/node-layout.ts";
import { apiAccess } from "../processes/api-access.ts";
import { terminateGroup } from "../processes/process-group.ts";
import { type ControlPlaneContext, placementOf } from "./addon.ts";
import { bridgeAddress } from "./bridge-address.ts";
import { OnDemandGateway } from "./gateway/on-demand.ts";
import { removeGatewayPod } from "./gateway/pod.ts";

export async function startGateway(
  context: ControlPlaneContext,
  nodeIp: string,
  overrides: Partial<GatewaySettings> = {},
): Promise<void> {
  const { dir, cluster, plane, api, renewal, progress, addComponent, runSetupTask } = context;
  const settings = {
    ...withDefaults(gatewayOptions, cluster),
    ...overrides,
    ...(context.ingressAddress && { ingressAddress: context.ingressAddress }),
  };
  const gateway = new OnDemandGateway({
    ...placementOf(context),
    cluster,
    transport: api,
    hostPorts: context.gatewayPorts,
    settings: {
      ...settings,
      advertiseAddress: nodeIp,
      nodeName: nodeName(cluster, 0),
      runtimeSocket: context.runtimeEndpoint.replace(/^unix:(\/\/)?/, ""),
      clientRecordDir: clientRecordDirOf(cluster.runDir),
      clusterId: cluster.id,
    },
    credentials: () =>
      apiAccess(
        plane.server,
        dir.file("pki/ca.crt"),
        renewal.issue(plane.pki, { name: "gateway-client", commonName: "system:kubun-gateway" }),
      ),
  });
  addComponent(gateway);
  const start = async () => {
    if (settings.gatewayApi)
      await runSetupTask("gateway-api-crds", async () =>
        (await import("../../gateway/crds/mod.ts")).installCrds(api),
      );
    await gateway.start();
  };
  await progress.run(gateway.name, start, () => gateway.address);
}

/**
 * Starts the gateway on a joined control plane machine. It listens on the pod bridge, if there is
 * one, so that only the cluster can reach it.
 */
export async function startJoinedGateway(context: ControlPlaneContext): Promise<void> {
  const { cluster } = context;
  // The setting is cluster-wide, so it may list addresses of other machines.
  const ingressAddress: string[] = [];
  for (const address of withDefaults(gatewayOptions, cluster).ingressAddress)
    if (!(await tryBind(address, 0))) ingressAddress.push(address);
  await startGateway(context, (await bridgeAddress(context)) ?? firstNodeAddress(cluster), {
    ingressAddress,
    gatewayApi: false,
  });
}

async function removeClass(
  api: ApiTransport,
  collection: Collection<{ spec?: { controller?: string; controllerName?: string } }>,
): Promise<void> {
  const classes = resource(api, collection);
  try {
    const { spec } = await classes.get(CLASS_NAME);
    if ((spec?.controller ?? spec?.controllerName) === CONTROLLER) await classes.delete(CLASS_NAME);
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}

/**
 * Deletes the gateway's pod, classes and Services. The CRDs stay, because deleting them would delete the
 * user's Gateways and routes.
 */
export async function removeGateway({ api, dir, cluster }: ControlPlaneContext): Promise<void> {
  // A process that has outlasted the last main process would create the Services again.
  await terminateGroup(dir, "addon gateway");
  removeGatewayPod(cluster.runDir);
  await Promise.all([removeClass(api, ingressClasses), removeClass(api, gatewayClasses)]);
  const { items } = await resource(api, services).list({ labelSelector: SERVICE_LABEL });
  for (const { metadata } of items)
    await resource(api, services, metadata.namespace).delete(metadata.name!);
}
