// Plays scenarios for the handwritten handlers to kubun's API server and to upstream's: proxies,
// logs, evictions, tokens, reviews, allocations and the side effects of storage.
//
// @peers upstream

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { upstreamProgram } from "../setup.ts";
import { BACKEND_IP, type Backends, backendAddress, startBackends } from "./handlers/backends.ts";
import { connectScenarios } from "./handlers/connect.ts";
import { embeddedScenarios } from "./handlers/embedded.ts";
import { genericScenarios } from "./handlers/generic.ts";
import { managerScenarios } from "./handlers/managers.ts";
import { podScenarios } from "./handlers/pods.ts";
import { Caller, named } from "./handlers/scenario.ts";
import { serviceChangeScenarios } from "./handlers/service-changes.ts";
import { serviceScenarios } from "./handlers/services.ts";
import { type Servers, startServers } from "./servers.ts";

describe.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd", backendAddress))(
  "kubun and kube-apiserver handle alike",
  () => {
    let servers: Servers;
    let backends: Backends;

    beforeAll(async () => {
      servers = await startServers();
      backends = startBackends(
        servers.ours.pki.leaf({ name: "kubelet", commonName: "kubelet", hosts: [BACKEND_IP] }),
      );
    });

    afterAll(async () => {
      await backends[Symbol.asyncDispose]();
      await servers[Symbol.asyncDispose]();
    });

    const scenarios = {
      ...genericScenarios,
      ...managerScenarios,
      ...embeddedScenarios,
      ...podScenarios,
      ...serviceScenarios,
      ...serviceChangeScenarios,
      ...connectScenarios(() => backends),
    };

    for (const [i, [title, scenario]] of Object.entries(scenarios).entries())
      test(title, async () => {
        const [ours, upstream] = await Promise.all(
          servers.both.map(async (client) => {
            const api = new Caller(client, `scenario${i}`);
            await api.must("POST", "/api/v1/namespaces", named(api.name));
            return scenario(api);
          }),
        );
        expect(ours).toEqual(upstream);
      });
  },
);
