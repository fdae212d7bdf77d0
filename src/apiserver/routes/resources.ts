// The routes of resource requests, by the verb that they are authorized for.

import { methodNotAllowed } from "../../api/status.ts";
import { type Filter, replaceResponse } from "../filters/context.ts";
import { Reply, UpgradeReply } from "../http/reply.ts";
import * as handlers from "../http/resources.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";
import type { Api } from "../verbs/api.ts";
import { RESOURCE_ROUTES } from "./route-path.ts";
import { createRoutes, type RouteHandler, type Routes } from "./routes.ts";

/** Sends a watch or a log over a WebSocket, if the client has asked for one. */
const overWebSocket: Filter = async (c, next) => {
  const incoming = c.env;
  const { purpose } = incoming.state;
  await next();
  const reply = c.res;
  if (purpose !== "upgrade" || !(reply instanceof Reply) || typeof reply.payload !== "function")
    return;
  const upgraded = new UpgradeReply(async ({ socket, head }) => {
    const { streamOverWebSocket } = await import("../http/websocket.ts");
    await streamOverWebSocket(incoming, socket, head, reply);
  });
  replaceResponse(c, upgraded);
};

export function resourceRoutes(api: Api, connect: ConnectHandler): Routes {
  const serve =
    (handler: handlers.VerbHandler): RouteHandler =>
    (c) => {
      const { requestInfo, user, warnings } = c.env.state;
      const { target, query, verb = "" } = requestInfo;
      const request = { incoming: c.env, user, target: target!, query, verb, warnings };
      return handlers.handleResource(api, request, handler);
    };

  const connectResource: RouteHandler = async (c) => {
    const { requestInfo, user, audit, warnings } = c.env.state;
    const { target, query } = requestInfo;
    const context = { user, audit, warn: (text: string) => warnings.add(text) };
    const reply = await connect.handle({ incoming: c.env, context, target: target!, query });
    const fields = warnings.headerFields?.warning.flatMap((text) => ["warning", text]);
    if (fields) c.env.state.addResponseHeaders(fields);
    return reply;
  };

  const rejectMethod: handlers.VerbHandler = async (_, { verb, target }, { context }) => {
    await api.authorize(context, verb, target);
    throw methodNotAllowed();
  };

  const byVerb = createRoutes()
    .get("/get", serve(handlers.getResource))
    .get("/list", serve(handlers.listResource))
    .use("/watch", overWebSocket)
    .get("/watch", serve(handlers.watchResource))
    .all("/watch", serve(rejectMethod))
    .post("/create", serve(handlers.createResource))
    .put("/update", serve(handlers.updateResource))
    .patch("/patch", serve(handlers.patchResource))
    .delete("/delete", serve(handlers.deleteResource))
    .delete("/deletecollection", serve(handlers.deleteCollection))
    .use("/connect", overWebSocket)
    .all("/connect", connectResource)
    .all("/unsupported", serve(rejectMethod));
  return createRoutes().route(RESOURCE_ROUTES, byVerb);
}
