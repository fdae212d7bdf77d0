import type { NodeServiceCapability_RPC_Type as Capability, Node } from "../../rpc/gen/csi/v1_pb.ts";
import type { Client } from "../../rpc/model/types.ts";

/** A storage driver that has registered, as the kubelet uses it. */
export interface CsiDriver {
  readonly name: string;
  readonly node: Client<typeof Node>;
  /** The name that the driver has for a path of the machine. */
  pathFor(path: string): string;
  can(what: keyof typeof Capability): boolean;
}
