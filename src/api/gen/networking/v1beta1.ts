// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";
import type * as networkingV1 from "../networking/v1.ts";

export interface IPAddress {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: networkingV1.IPAddressSpec;
}

export interface IPAddressList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: IPAddress[];
}

export interface ServiceCIDR {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: networkingV1.ServiceCIDRSpec;
  status?: networkingV1.ServiceCIDRStatus;
}

export interface ServiceCIDRList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: ServiceCIDR[];
}
