import type { ComponentGroup } from "../../platform/component-group.ts";
import type { NodeSettings } from "../model/node-settings.ts";
import type { NodeCredentials } from "./credentials.ts";
import type { Host } from "./host.ts";

/** What describes a node. */
export interface NodeDescription {
  credentials: NodeCredentials;
  host: Host;
  settings: NodeSettings;
}

/** What the steps of a node's start share. */
export interface NodeContext extends NodeDescription {
  group: ComponentGroup;
  /** Its members are not shown as steps of the start, and `status` lists them only if they fail. */
  background: ComponentGroup;
}
