// A node's identities and certificates.

import { AGENT_GROUP, AGENT_PREFIX, NODE_GROUP, NODE_PREFIX } from "../../api/rules/node-join.ts";
import type { ServerPool } from "../../client/failover.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { transportWithCertificate } from "../credentials/client.ts";
import type { LeafSpec } from "../credentials/pki.ts";
import type { Certificate } from "../credentials/renewal.ts";

/** A read-only view of an automatically renewed certificate. */
export type RenewedCertificate = Pick<Certificate, "path" | "current" | "expiry" | "onRenewed">;

export interface NodeCredentials {
  readonly nodeName: string;
  /** PEM of the cluster's CA certificate. */
  readonly ca: string;
  /** The URL at which the node reached the API server when it started. */
  readonly server: string;
  /** Returns a client of the API with other credentials, which the caller closes. */
  readonly connect: (user: Pick<RestConfig, "tokenFile">) => HttpTransport;
  /** The API, authenticated as `system:node:NAME`. */
  readonly kubelet: ApiTransport;
  readonly kubeletCertificate: RenewedCertificate;
  /** The API as `system:kubun-agent:NAME`, for every other component of the node. */
  readonly agent: ApiTransport;
  /** The certificate of `agent`, by which the node also pulls from the cluster's registry. */
  readonly agentCertificate: RenewedCertificate;
  /** The kubelet's serving certificate, for the node's name and address. */
  readonly serving: RenewedCertificate;
}

export type NodeCertificates<T = RenewedCertificate> = Record<"kubelet" | "agent" | "serving", T>;

/** The subjects of a node's certificates, and their names in a pki directory. */
export function certificateSpecs(nodeName: string, address: string): NodeCertificates<LeafSpec> {
  const node = { commonName: NODE_PREFIX + nodeName, organizations: [NODE_GROUP] };
  return {
    kubelet: { name: `${nodeName}-kubelet-client`, ...node },
    agent: {
      name: `${nodeName}-agent-client`,
      commonName: AGENT_PREFIX + nodeName,
      organizations: [AGENT_GROUP],
    },
    serving: { name: `kubelet-${nodeName}`, ...node, hosts: [nodeName, address] },
  };
}

/**
 * The credentials of a node on a control plane machine, which has the CA and needs no bootstrap.
 * @param obtain issues a certificate, or watches the certificate files that another process issues
 *   and renews
 */
export function issuedCredentials(
  { nodeName, address, ca }: Record<"nodeName" | "address" | "ca", string>,
  obtain: (spec: LeafSpec) => Certificate,
  pool: ServerPool,
): NodeCredentials {
  const { kubelet, agent, serving } = certificateSpecs(nodeName, address);
  const transport = (certificate: Certificate) =>
    transportWithCertificate(certificate, pool.current, ca, pool.fetch);
  const agentCertificate = obtain(agent);
  const kubeletCertificate = obtain(kubelet);
  return {
    nodeName,
    ca,
    server: pool.current,
    connect: (user) =>
      new HttpTransport({ server: pool.current, ca, ...user }, { fetch: pool.fetch }),
    kubelet: transport(kubeletCertificate),
    kubeletCertificate,
    agent: transport(agentCertificate),
    agentCertificate,
    serving: obtain(serving),
  };
}
