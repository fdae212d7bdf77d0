// kube-apiserver for envtest: with the clock, fault injection and, if asked, the rest of a control plane.
import { featuresOf } from "../../api/features/gates.ts";
import { ApiServer, type ApiServerOptions } from "../../apiserver/mod.ts";
import { testParts } from "../../cluster/control-plane/test-controls.ts";
import { ControllerManager } from "../../controllers/mod.ts";
import type { Clock } from "../../platform/clock.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { type EnvtestSettings, envtestSettings } from "./mode.ts";

const POD_CIDR = "10.244.0.0/16";

async function componentsOf(
  api: ApiServer,
  options: ApiServerOptions,
  { mode, nodes }: EnvtestSettings,
  clock?: Clock,
): Promise<Component[]> {
  if (mode === "api") return [];
  // As an administrator, because a suite may choose authorization modes that know nothing of the controllers.
  const common = (name: string) => ({ transport: api.transport({ name, groups: ["system:masters", "system:authenticated"] }), clock });
  const controllers = new ControllerManager({
    ...common("system:kube-controller-manager"),
    ...featuresOf(options),
    controllers: mode === "gc" ? ["garbage-collector-controller", "namespace-controller"] : ["*"],
    tokenKeyPem: options.serviceAccount.signingKeyPem,
    // envtest does not keep the CA of the serving certificate, but clients can trust the certificate itself.
    rootCaPem: options.tls.cert,
    clusterCidr: POD_CIDR,
  });
  if (mode === "gc") return [controllers];
  const [{ Scheduler }, { Simulation }] = await Promise.all([import("../../scheduler/mod.ts"), import("../../simulation/mod.ts")]);
  return [
    controllers,
    new Scheduler({ ...common("system:kube-scheduler"), ...featuresOf(options) }),
    new Simulation({ ...common("system:kubun"), simulatedNodes: nodes }),
  ];
}

/** `component` starts and stops the server with all that runs beside it. Throws UsageError for an environment that is not valid. */
export function envtestServer(options: ApiServerOptions): { server: ApiServer; component: Component } {
  const settings = envtestSettings();
  const { store, clock, testing } = testParts(options.store, { hasRealNodes: false });
  const server = new ApiServer({ ...options, store, testing, now: clock && (() => clock.now()) });
  const group = new ComponentGroup();
  const component: Component = {
    name: server.name,
    async start() {
      await group.start(server);
      await group.startTogether(await componentsOf(server, options, settings, clock));
    },
    notReady: () => server.notReady(),
    stop: () => group.stop(),
  };
  return { server, component };
}
