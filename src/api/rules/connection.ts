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
