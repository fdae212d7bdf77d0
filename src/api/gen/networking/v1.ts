// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export type PolicyType = "Ingress" | "Egress";

/** Says which traffic may reach pods and leave them. */
export interface NetworkPolicy {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The pods that the policy isolates, and the traffic that it allows. Policies are additive: a connection is allowed if any of them allows it. */
  spec: NetworkPolicySpec;
}

/** Which pods a policy isolates, and what it allows them. Policies add up. */
export interface NetworkPolicySpec {
  /** The pods in this namespace that the policy applies to. An empty selector selects all. A pod that no policy selects allows all traffic. */
  podSelector?: metaV1.LabelSelector;
  /** Incoming connections that match one of these are allowed. With no rules, this policy allows none. */
  ingress?: NetworkPolicyIngressRule[];
  /** Outgoing connections that match one of these are allowed. With no rules, this policy allows none. */
  egress?: NetworkPolicyEgressRule[];
  /** The directions in which the selected pods are isolated. To deny all egress, list Egress and give no egress rules. Defaults to Ingress, and also Egress if there are egress rules. Allowed values: Egress, Ingress. */
  policyTypes?: PolicyType[];
}

/** Allows incoming connections that match both from and ports. */
export interface NetworkPolicyIngressRule {
  /** The ports of the selected pods that can be reached. A connection must match both ports and from. If empty, all ports match. */
  ports?: NetworkPolicyPort[];
  /** The allowed sources, any of which can match. If empty, all sources match. */
  from?: NetworkPolicyPeer[];
}

/** Allows outgoing connections that match both to and ports. */
export interface NetworkPolicyEgressRule {
  /** The destination ports that can be reached. A connection must match both ports and to. If empty, all ports match. */
  ports?: NetworkPolicyPort[];
  /** The allowed destinations, any of which can match. If empty, all destinations match. */
  to?: NetworkPolicyPeer[];
}

/** A port or a range of ports. */
export interface NetworkPolicyPort {
  /** The transport protocol to match. Allowed values: SCTP, TCP, UDP. Defaults to "TCP". */
  protocol?: coreV1.Protocol;
  /** A number, or the name of a container port. By default, all ports. */
  port?: (number | string);
  /** The last port of a range that starts at port, which must then be a number. */
  endPort?: number;
}

/** A range of IP addresses. */
export interface IPBlock {
  /** The IP addresses to match, as a CIDR such as 10.0.0.0/8 or 2001:db8::/32. */
  cidr: string;
  /** CIDRs within cidr that do not match. */
  except?: string[];
}

/** The other end of a connection: pods, or an ipBlock. */
export interface NetworkPolicyPeer {
  /** Selects pods in the policy's namespace, or in those of namespaceSelector if that is set too. */
  podSelector?: metaV1.LabelSelector;
  /** Selects namespaces by label; empty selects all. Without podSelector, all their pods match. */
  namespaceSelector?: metaV1.LabelSelector;
  /** Matches by address. Not together with the selectors. */
  ipBlock?: IPBlock;
}

/** A list of NetworkPolicy objects. */
export interface NetworkPolicyList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: NetworkPolicy[];
}

/** Rules that lead requests from outside to services. */
export interface Ingress {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The rules. */
  spec: IngressSpec;
  /** The observed state of the Ingress, written by its controller. */
  status?: IngressStatus;
}

/** A list of Ingress objects. */
export interface IngressList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Ingress[];
}

/** How HTTP requests are routed to Services. */
export interface IngressSpec {
  /** The IngressClass whose controller serves this Ingress. By default, the cluster's default class. */
  ingressClassName?: string;
  /** Gets requests that match no rule. Required if there are no rules. */
  defaultBackend?: IngressBackend;
  /** Certificates for HTTPS, chosen by the host name that the client asks for. */
  tls?: IngressTLS[];
  /** Routes by host and path. */
  rules?: IngressRule[];
}

/** A certificate and its hosts. */
export interface IngressTLS {
  /** The host names that it is used for. */
  hosts?: string[];
  /** A Secret in this namespace with tls.crt and tls.key. */
  secretName?: string;
}

/** Where an Ingress is served. */
export interface IngressStatus {
  /** Set by the Ingress controller. */
  loadBalancer?: IngressLoadBalancerStatus;
}

/** The addresses of an Ingress. */
export interface IngressLoadBalancerStatus {
  /** Where clients connect. */
  ingress?: IngressLoadBalancerIngress[];
}

/** An address of a load balancer. */
export interface IngressLoadBalancerIngress {
  /** Its IP address. */
  ip?: string;
  /** Its DNS name. */
  hostname?: string;
  /** The state of each port. */
  ports?: IngressPortStatus[];
}

/** The state of a load balancer's port. */
export interface IngressPortStatus {
  /** The port number. */
  port: number;
  /** The port's transport protocol. Allowed values: SCTP, TCP, UDP. */
  protocol: coreV1.Protocol;
  /** A CamelCase name of what is wrong with the port, if anything. */
  error?: string;
}

/** The routes of one host. */
export interface IngressRule extends IngressRuleValue {
  /** A DNS name without a port. In *.example.com, the * matches exactly one label. Empty matches all hosts. */
  host?: string;
}

/** The routes of a rule. */
export interface IngressRuleValue {
  /** Routes by path. */
  http?: HTTPIngressRuleValue;
}

/** Routes by path. */
export interface HTTPIngressRuleValue {
  /** The longest match wins, and Exact wins over Prefix. */
  paths: HTTPIngressPath[];
}

/** A path and its backend. */
export interface HTTPIngressPath {
  /** The URL path to match, starting with a slash. */
  path?: string;
  /** How path is matched. Exact compares the whole path. Prefix compares whole segments: /a matches /a/b but not /ab. ImplementationSpecific leaves it to the controller. Allowed values: Exact, ImplementationSpecific, Prefix. */
  pathType: string;
  /** Gets the matching requests. */
  backend: IngressBackend;
}

/** Where requests go. Set exactly one of the fields. */
export interface IngressBackend {
  /** A Service in the Ingress's namespace. */
  service?: IngressServiceBackend;
  /** Another object in that namespace, if the controller supports its kind. */
  resource?: coreV1.TypedLocalObjectReference;
}

/** A port of a Service. */
export interface IngressServiceBackend {
  /** The Service's name. */
  name: string;
  /** The Service's port. */
  port?: ServiceBackendPort;
}

/** A Service's port. Set exactly one of the fields. */
export interface ServiceBackendPort {
  /** The port's name. */
  name?: string;
  /** The port's number. */
  number?: number;
}

/** Names the controller for Ingresses. The annotation ingressclass.kubernetes.io/is-default-class: "true" makes it the default. */
export interface IngressClass {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: IngressClassSpec;
}

/** The controller of a class and its configuration. */
export interface IngressClassSpec {
  /** The controller's name, such as example.com/ingress. Immutable. */
  controller?: string;
  /** An object with settings for that controller. */
  parameters?: IngressClassParametersReference;
}

/** An object with a controller's settings. */
export interface IngressClassParametersReference {
  /** Its API group; unset for the core group. */
  apiGroup?: string;
  /** Its kind. */
  kind: string;
  /** Its name. */
  name: string;
  /** Whether the object is cluster-scoped (Cluster) or namespaced (Namespace). Defaults to "Cluster". */
  scope?: string;
  /** Its namespace, if scope is Namespace. */
  namespace?: string;
}

/** A list of IngressClass objects. */
export interface IngressClassList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: IngressClass[];
}

/** Records that a Service IP is allocated. Its name is the address. */
export interface IPAddress {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. Immutable. */
  spec: IPAddressSpec;
}

/** What an address is allocated to. */
export interface IPAddressSpec {
  /** The object that has the address. */
  parentRef?: ParentReference;
}

/** The object that has an address. */
export interface ParentReference {
  /** Its API group. */
  group?: string;
  /** Its resource, such as services. */
  resource?: string;
  /** Its namespace. */
  namespace?: string;
  /** Its name. */
  name?: string;
}

/** A list of IPAddress objects. */
export interface IPAddressList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: IPAddress[];
}

/** A range from which Services get cluster IPs. */
export interface ServiceCIDR {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The CIDRs from which Services get cluster IPs. Only a CIDR of the other IP family can be added after creation. */
  spec: ServiceCIDRSpec;
  /** The observed state, written by the system. */
  status?: ServiceCIDRStatus;
}

/** The addresses of a range. */
export interface ServiceCIDRSpec {
  /** One CIDR, or one of each IP family. They cannot be changed. */
  cidrs?: string[];
}

/** Whether a range is in use for new addresses. */
export interface ServiceCIDRStatus {
  /** Aspects of the current state, one for each type. */
  conditions?: metaV1.Condition[];
}

/** A list of ServiceCIDR objects. */
export interface ServiceCIDRList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ServiceCIDR[];
}
