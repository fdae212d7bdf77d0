// A group of routes: a Hono app, with handlers that see only what works without a Fetch API
// Request.
import { Hono } from "hono";
import type { Filter, FilterContext } from "../filters/context.ts";
import type { Incoming } from "../http/incoming.ts";

export interface RouteContext extends FilterContext {
  /** The path that the route has matched. See route-path.ts. */
  readonly req: { readonly path: string; param(name: string): string | undefined };
  notFound(): Response | Promise<Response>;
}

export type RouteHandler = (c: RouteContext) => Response | Promise<Response>;

type AddRoute = (path: string, handler: RouteHandler) => Routes;

export interface Routes {
  use(filter: Filter): Routes;
  use(path: string, filter: Filter): Routes;
  route(path: string, routes: Routes): Routes;
  readonly get: AddRoute;
  readonly post: AddRoute;
  readonly put: AddRoute;
  readonly patch: AddRoute;
  readonly delete: AddRoute;
  readonly all: AddRoute;
}

export const createRoutes = (): Routes => new Hono<{ Bindings: Incoming }>();
