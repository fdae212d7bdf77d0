// kube-apiserver for envtest: with the clock, fault injection and, if asked, the rest of a control
// plane.

import { featuresOf } from "../../../api/features/gates.ts";
import { KubectlDeletions } from "../../../apiserver/faults/kubectl-deletions.ts";
import type { ApiServer, ApiServerOptions } from "../../../apiserver/mod.ts";
import { scaleOffloadThresholds } from "../../../apiserver/offload/weight.ts";
import type { ControlPlaneOptions } from "../../../cluster/control-plane/control-plane.ts";
import { testParts } from "../../../cluster/control-plane/test-controls.ts";
import { openApiServer } from "../../../components/apiserver/open.ts";
import type { Component } from "../../../platform/component.ts";
import { ComponentGroup } from "../../../platform/component-group.ts";
import { type EnvtestSettings, envtestSettings } from "./mode.ts";

/**
 * Keeps large CRDs on the main thread. A suite only waits for them, and the worker thread would add
 * its start time and its heap.
 */
const OFFLOAD_THRESHOLD_FACTOR = 10;

async function startAll(
  apiServer: ApiServer,
  options: ApiServerOptions,
  { mode, nodes }: EnvtestSettings,
  { group, clock, testControls }: Pick<ControlPlaneOptions, "group" | "clock" | "testControls">,
): Promise<void> {
  if (mode === "api") return void (await group.start(apiServer));
  const [{ controlPlane }, { specFromValues }] = await Promise.all([
    import("../../../cluster/control-plane/control-plane.ts"),
    import("../../../cluster/model/spec-values.ts"),
  ]);
  const { signingKeyPem } = options.serviceAccount;
  const spec = specFromValues({ ...featuresOf(options), loadBalancers: mode === "full" });
  // envtest does not keep the CA of the serving certificate, but clients can trust the certificate
  // itself.
  const pki = {
    ca: { cert: options.tls.cert, key: "" },
    serviceAccountKeys: { privateKey: signingKeyPem ?? "", publicKey: "" },
  };
  const controllerOptions = {
    tokenKeyPem: signingKeyPem,
    signingCaOf: undefined,
    approvesNodeJoins: false,
    components: undefined,
    ...(mode === "gc" && { controllers: ["garbage-collector-controller", "namespace-controller"] }),
  };
  const { transport } = await controlPlane(spec, pki, options.store, {
    group,
    clock,
    testControls,
    listen: options.listen,
    apiServer,
    controllerOptions,
  });
  if (mode === "gc") return;
  const { createClasses, createSimulation } = await import(
    "../../../cluster/addons/simulated-cluster.ts"
  );
  const api = transport("system:kubun");
  await Promise.all([
    createClasses(spec, api),
    group.start(createSimulation(spec, { transport: api, clock, simulatedNodes: nodes })),
  ]);
}

/**
 * `component` starts and stops the API server and the mode's other components. Throws UsageError
 * for invalid KUBUN_ENVTEST* values.
 */
export async function envtestServer(
  options: ApiServerOptions,
): Promise<{ server: ApiServer; component: Component }> {
  const settings = envtestSettings();
  scaleOffloadThresholds(OFFLOAD_THRESHOLD_FACTOR);
  const { store, clock, testing } = testParts(options.store, { hasRealNodes: false });
  const testControls = { ...testing, kubectlDeletions: new KubectlDeletions() };
  const server = await openApiServer({
    ...options,
    store,
    testing: testControls,
    now: clock && (() => clock.now()),
  });
  const group = new ComponentGroup();
  const component: Component = {
    name: server.name,
    start: () => startAll(server, options, settings, { group, clock, testControls }),
    notReady: () => server.notReady(),
    stop: () => group.stop(),
  };
  return { server, component };
}
