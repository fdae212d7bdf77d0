import type {
  NodeServiceCapability_RPC_Type as Capability,
  Node,
} from "../../rpc/gen/csi/v1_pb.ts";
import type { Client } from "../../rpc/model/types.ts";

/** A registered CSI driver. */
export interface CsiDriver {
  readonly name: string;
  readonly node: Client<typeof Node>;
  /** Translates a host path to the path that the driver sees. */
  pathFor(path: string): string;
  hasCapability(what: keyof typeof Capability): boolean;
}
