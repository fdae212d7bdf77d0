// Resources that are computed on request and never stored, such as reviews.
import type { Kind } from "../../api/kinds/model/kind.ts";
import type { ListOptions, Target } from "../../client/transport.ts";
import type { ApiObject } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import type { ListResult } from "../registry/read.ts";
import type { Entry } from "../storage/entry.ts";

export interface VirtualResource {
  readonly info: Kind;
  create?(context: RequestContext, target: Target, object: ApiObject): Promise<Entry>;
  list?(options: ListOptions, target: Target): Promise<ListResult>;
  /** If this method is absent, a get is served by calling `list` and looking up the name. */
  get?(target: Target & { name: string }): Promise<Entry>;
}
