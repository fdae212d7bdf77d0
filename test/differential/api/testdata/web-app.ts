// The Hono app of kubun/web in front of an API server alone, because controllers would change the objects that the test compares.
import type { Hono } from "hono";
import type { ApiServerOptions } from "../../../../src/apiserver/mod.ts";
import { type AppUser, apiServerApp } from "../../../../src/library/hono-app.ts";
import { startStandaloneApiServer } from "../../../../src/library/standalone-api-server.ts";
import { MemoryStore } from "../../../../src/store/memory.ts";

export const webApp = (options: Partial<ApiServerOptions> & Pick<ApiServerOptions, "kubernetesVersion">, user: AppUser): Hono =>
  apiServerApp(() => startStandaloneApiServer(new MemoryStore(), options), { token: false, user: () => user });
