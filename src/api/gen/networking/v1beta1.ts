// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";
import type * as networkingV1 from "../networking/v1.ts";

/** Records that a Service IP is allocated. Its name is the address. */
export interface IPAddress {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. Immutable. */
  spec: networkingV1.IPAddressSpec;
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
  spec: networkingV1.ServiceCIDRSpec;
  /** The observed state, written by the system. */
  status?: networkingV1.ServiceCIDRStatus;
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
