import type { AggregationProxy } from "../aggregation/proxy.ts";
import type { Filter } from "../filters/context.ts";

/**
 * Forwards a request to the APIService that serves its path, or to a peer that serves its resource.
 * The routes get the rest.
 */
export const withAggregator =
  (aggregation: AggregationProxy): Filter =>
  (c, next) => {
    const incoming = c.env;
    const { requestInfo, user, purpose } = incoming.state;
    const service = aggregation.apiServiceForPath(requestInfo.path);
    const peer = service ? undefined : aggregation.peerOf(incoming, requestInfo);
    if (!service && !peer) return next();
    const request = { incoming, user, ...requestInfo };
    if (purpose === "upgrade")
      return service
        ? aggregation.upgrade(service, request)
        : aggregation.proxyUpgradeToPeer(peer!, request);
    return service ? aggregation.handle(service, request) : aggregation.proxyToPeer(peer!, request);
  };
