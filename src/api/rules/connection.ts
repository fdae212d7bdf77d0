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
