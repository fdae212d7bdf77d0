// The cluster's DNS server, and the Service kube-dns in front of it.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import { SERVICE_NAME_LABEL } from "../../api/rules/well-known.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { urlPort } from "../../platform/url-port.ts";
import { roleOf } from "../model/cluster-file.ts";
import {
  DNS_SERVICE_NAME,
  DNS_SLICE_MANAGER,
  type DnsEndpoint,
  dnsPorts,
  dnsSlice,
  MANAGED_BY_LABEL,
} from "../model/dns-slice.ts";
import { COREFILE_COPY } from "../model/layout.ts";
import { firstNodeAddress } from "../model/node-layout.ts";
import { addonRunDir } from "../processes/addon-files.ts";
import { AddonProcess } from "../processes/addon-process.ts";
import { apiAccess } from "../processes/api-access.ts";
import { type ControlPlaneContext, placementOf } from "./addon.ts";
import { bridgeAddress } from "./bridge-address.ts";
import type { DnsProgramSettings } from "./dns-program.ts";
import {
  type AddonObject,
  createIfMissing,
  dnsSliceTarget,
  getIfExists,
  type UnstructuredObject,
} from "./objects.ts";

class DnsProcess extends AddonProcess {
  readonly #portFile: string;

  constructor(context: ControlPlaneContext, settings: Omit<DnsProgramSettings, "portFile">) {
    const portFile = join(addonRunDir(context.cluster.runDir, "dns"), "port");
    // A process with another verbosity must not be adopted.
    const { verbosity } = context;
    super({ ...placementOf(context), name: "dns", settings: { ...settings, portFile, verbosity } });
    this.#portFile = portFile;
  }

  override async terminate(): Promise<void> {
    await super.terminate();
    // Delete the saved port, because another program may take that port before the next start.
    if (this.address !== "") rmSync(this.#portFile, { force: true });
  }
}

const dnsLabels = {
  "k8s-app": DNS_SERVICE_NAME,
  "kubernetes.io/cluster-service": "true",
  "kubernetes.io/name": "CoreDNS",
};

const serviceRef = { namespace: "kube-system", name: DNS_SERVICE_NAME };
const serviceTarget = { group: "", version: "v1", resource: "services", ...serviceRef };

const dnsService = (clusterIP: string): AddonObject => ({
  target: serviceTarget,
  object: {
    apiVersion: "v1",
    kind: "Service",
    metadata: { ...serviceRef, labels: dnsLabels },
    // No selector: the DNS server is a process of the node, not a pod.
    spec: { clusterIP, ports: dnsPorts(53) },
  },
});

/** Creates or updates the EndpointSlice, because the DNS server's port changes with every start. */
async function writeSlice(
  api: ApiTransport,
  object: UnstructuredObject,
  live: UnstructuredObject | undefined,
): Promise<void> {
  if (live === undefined) return createIfMissing(api, { target: dnsSliceTarget, object });
  const { endpoints, ports } = object;
  if (JSON.stringify([live.endpoints, live.ports]) !== JSON.stringify([endpoints, ports]))
    await api.update(dnsSliceTarget, { ...live, endpoints, ports });
}

/** Points the Service at the DNS server. */
export async function publishDns(
  api: ApiTransport,
  clusterIP: string,
  endpoint: DnsEndpoint,
): Promise<void> {
  const slice = { ...dnsSlice(DNS_SERVICE_NAME, endpoint, true) };
  await Promise.all([
    writeSlice(api, slice, await getIfExists(api, dnsSliceTarget)),
    createIfMissing(api, dnsService(clusterIP)),
  ]);
}

export async function startDns(context: ControlPlaneContext, host: string): Promise<void> {
  const { dir, cluster, plane, api, renewal, progress, addComponent, runSetupTask } = context;
  const certificate = renewal.issue(plane.pki, {
    name: "coredns-client",
    commonName: "system:coredns",
  });
  const dns = new DnsProcess(context, {
    api: apiAccess(plane.server, dir.file("pki/ca.crt"), certificate),
    ip: host,
    domain: cluster.clusterDomain,
    copyFile: dir.file(COREFILE_COPY),
  });
  addComponent(dns);
  await progress.run(DNS_SERVICE_NAME, async () => {
    await dns.start();
    const port = urlPort(dns.address);
    if (roleOf(cluster) === "first")
      await runSetupTask("dns-service", () =>
        publishDns(api, nthAddressInCidr(cluster.serviceCidr, 10), { host, port }),
      );
    await plane.machine?.publishDnsEndpoint({ host, port });
  });
}

/**
 * Starts DNS on a joined control plane machine. It listens on the pod bridge, if there is one, so
 * that only the cluster can reach it.
 */
export async function startJoinedDns(context: ControlPlaneContext): Promise<void> {
  await startDns(context, (await bridgeAddress(context)) ?? firstNodeAddress(context.cluster));
}

/**
 * Frees the Service's name and cluster IP for another DNS server. A Service with a selector belongs
 * to the user, and stays.
 */
export async function removeDns(api: ApiTransport): Promise<void> {
  if ((await listSlices(api)).length === 0) return;
  const service = await getIfExists(api, serviceTarget);
  if (service && !(service.spec as { selector?: object }).selector) await api.delete(serviceTarget);
  await removeDnsSlices(api);
}

async function listSlices(api: ApiTransport): Promise<string[]> {
  const { name: _, ...slices } = dnsSliceTarget;
  const { items } = await api.list(slices, {
    labelSelector: `${SERVICE_NAME_LABEL}=${DNS_SERVICE_NAME},${MANAGED_BY_LABEL}=${DNS_SLICE_MANAGER}`,
  });
  return items.map(({ metadata }) => metadata.name!);
}

export async function removeDnsSlices(api: ApiTransport): Promise<void> {
  for (const name of await listSlices(api)) await api.delete({ ...dnsSliceTarget, name });
}
