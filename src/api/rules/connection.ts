// A connection from a pod, as the input of a network policy query.

export interface PodName {
  namespace: string;
  name: string;
}

export interface Connection {
  from: PodName;
  /** A pod or an IP address. */
  to: PodName | string;
  protocol: "TCP" | "UDP" | "SCTP";
  /** A port number, or a named port of the pod. */
  port: string;
}

/** A Service's port that policies close. ListBlockedPortsResponse in proto/ describes the fields. */
export interface BlockedPort {
  namespace: string;
  service: string;
  portName: string;
  pod: string;
  port: number;
  closedToPods: string;
  closedToGateway: string;
  gatewayAddress: string;
}

export interface Reachability {
  allowed: boolean;
  /** Explanations of the source's egress verdict and of the destination's ingress verdict. */
  egress: string;
  ingress: string;
  /** Why there is no verdict. `allowed` is then false. */
  unknown?: string;
}

/** The explanations stay, because they are true of the policies that were seen. */
export const withoutVerdict = (result: Reachability, unknown: string | undefined): Reachability =>
  unknown ? { ...result, allowed: false, unknown } : result;

export const POLICIES_IN_ETCD =
  "Calico keeps its policies in etcd, where the API does not show them";
