// Reads built-in kinds for a call without encoding them, so that an answer about a large cluster
// needs no copy of it.
import type { KubeList, KubeObject } from "../../api/object.ts";
import { pathOf } from "../../client/path.ts";
import type { ApiTransport, ListOptions, Target } from "../../client/transport.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { Api } from "../verbs/api.ts";
import { DirectTransport } from "../verbs/direct.ts";
import type { RestBridge } from "./rest.ts";

/**
 * Returns an in-process transport with the caller's permissions, whose lists are audited.
 * @param first a collection that the caller must be allowed to list
 */
export async function cacheReader(
  rest: RestBridge,
  api: Api,
  context: HandlerContext,
  first: Target,
): Promise<ApiTransport> {
  const authorize = (target: Target) => rest.authorize(context, "GET", pathOf(target));
  const { user } = await authorize(first);
  class AuditedTransport extends DirectTransport {
    override async list<T = KubeObject>(
      target: Target,
      options?: ListOptions,
    ): Promise<KubeList<T>> {
      if (pathOf(target) !== pathOf(first)) await authorize(target);
      return await super.list<T>(target, options);
    }
  }
  return new AuditedTransport(api, user, (path) => rest.transport(context).raw(path));
}
