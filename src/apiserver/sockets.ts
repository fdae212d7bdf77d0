// The HTTP layer, which is loaded lazily.
export { AggregationProxy } from "./aggregation/proxy.ts";
export { createApp } from "./app.ts";
export { NodeRevocation } from "./auth/node-revocation.ts";
export { FlowController } from "./fairness/fairness.ts";
export { FrontProxy } from "./http/front-proxy.ts";
export { Incoming } from "./http/incoming.ts";
export { InFlight } from "./http/inflight.ts";
export { Listener } from "./http/listener.ts";
export { parseReplyBody } from "./http/reply.ts";
export { KubeletClient } from "./kubelet/client.ts";
export { ConnectHandler } from "./kubelet/connect.ts";
export { localFetch } from "./local-fetch.ts";
