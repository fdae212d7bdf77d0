// Reads objects for a call without encoding them, so that an answer about a large cluster needs no
// copy of it.
import type { KubeList, KubeObject } from "../../api/object.ts";
import { pathOf } from "../../client/path.ts";
import type { ApiTransport, ListOptions, Target } from "../../client/transport.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import { remoteServiceOf } from "../aggregation/service-resolver.ts";
import type { Api } from "../verbs/api.ts";
import { DirectTransport } from "../verbs/direct.ts";
import type { RestBridge } from "./rest.ts";

/**
 * Returns an in-process transport with the caller's permissions, whose gets and lists are audited.
 * @param first a collection that the caller must be allowed to list
 */
export async function cacheReader(
  rest: RestBridge,
  api: Api,
  context: HandlerContext,
  first: Target,
): Promise<ApiTransport> {
  const { user } = await rest.authorize(context, "GET", pathOf(first));
  const overRest = rest.transport(context);
  const isRemote = ({ group, version }: Target): boolean =>
    remoteServiceOf(api.registry.resources, group, version) !== undefined;
  class AuditedTransport extends DirectTransport {
    override get<T = KubeObject>(target: Target & { name: string }): Promise<T> {
      return overRest.get<T>(target);
    }

    override async list<T = KubeObject>(
      target: Target,
      options?: ListOptions,
    ): Promise<KubeList<T>> {
      if (isRemote(target)) return await overRest.list<T>(target, options);
      if (pathOf(target) !== pathOf(first)) await rest.authorize(context, "GET", pathOf(target));
      return await super.list<T>(target, options);
    }
  }
  return new AuditedTransport(api, user, (path) => overRest.raw(path));
}
