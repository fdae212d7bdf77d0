// The routes of resource requests, by the verb that they are authorized for.
import { type Handler, Hono } from "hono";
import { methodNotAllowed } from "../../api/status.ts";
import { type ApiEnv, type Filter, replaceResponse } from "../filters/context.ts";
import { Reply, UpgradeReply } from "../http/reply.ts";
import * as handlers from "../http/resources.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";
import type { Api } from "../verbs/api.ts";
import { RESOURCE_ROUTES } from "./route-path.ts";

/** Sends a watch or a log over a WebSocket, if the client has asked for one. */
const overWebSocket: Filter = async (c, next) => {
  const { incoming, purpose } = c.env;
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

export function resourceRoutes(api: Api, connect: ConnectHandler): Hono<ApiEnv> {
  const serve =
    (handler: handlers.VerbHandler): Handler<ApiEnv> =>
    (c) => {
      const { target, query, verb = "" } = c.get("requestInfo");
      const request = {
        incoming: c.env.incoming,
        user: c.get("user"),
        target: target!,
        query,
        verb,
        warnings: c.get("warnings"),
      };
      return handlers.handleResource(api, request, handler);
    };

  const connectResource: Handler<ApiEnv> = (c) => {
    const { incoming } = c.env;
    const { target, query } = c.get("requestInfo");
    return connect.handle({
      incoming,
      context: { user: c.get("user"), audit: incoming.audit },
      target: target!,
      query,
    });
  };

  const rejectMethod: handlers.VerbHandler = () => Promise.reject(methodNotAllowed());

  return new Hono<ApiEnv>()
    .basePath(RESOURCE_ROUTES)
    .get("/get", serve(handlers.getResource))
    .get("/list", serve(handlers.listResource))
    .get("/watch", overWebSocket, serve(handlers.watchResource))
    .post("/create", serve(handlers.createResource))
    .put("/update", serve(handlers.updateResource))
    .patch("/patch", serve(handlers.patchResource))
    .delete("/delete", serve(handlers.deleteResource))
    .delete("/deletecollection", serve(handlers.deleteCollection))
    .all("/connect", overWebSocket, connectResource)
    .all("/unsupported", serve(rejectMethod));
}
