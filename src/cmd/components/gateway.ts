// `kubun gateway`: the controller for Ingress and Gateway API by itself.
import { settingsOf } from "../../api/options/settings.ts";
import { parseAddress } from "../../api/rules/ip.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { healthPort } from "../../components/model/client-flags.ts";
import { clusterTransport } from "../../components/model/server-config.ts";
import { serveHealth } from "../../components/serving/health-server.ts";
import { gatewayOptions, METRICS_PORT } from "../../gateway/settings.ts";
import { setVerbosity } from "../../platform/log.ts";
import { command, text, UsageError, verbosity } from "../model/flags.ts";
import { clientFlags, hostnameOverride } from "../model/shared-flags.ts";
import { metricsAddress, runComponent } from "./run-component.ts";

export default command({
  name: "gateway",
  examples: [
    [
      "kubun gateway --kubeconfig admin.kubeconfig --advertise-address 192.0.2.10",
      "Serve Ingresses on localhost and through a Service",
    ],
    [
      "kubun gateway --kubeconfig admin.kubeconfig --advertise-address 192.0.2.10 --gateway-api",
      "Also install the Gateway API CRDs",
    ],
  ],
  flags: {
    ...clientFlags,
    "hostname-override": hostnameOverride,
    "advertise-address": text(
      "IP",
      "",
      "IP address of this machine at which nodes and pods reach the gateway; required",
    ),
    "metrics-port": healthPort(METRICS_PORT, "the gateway's /metrics, /healthz and /readyz"),
    "metrics-host": text(
      "IP",
      "127.0.0.1",
      "IP address of the gateway's /metrics, /healthz and /readyz",
    ),
    v: verbosity,
  },
  settings: gatewayOptions,
  async run(o) {
    setVerbosity(o.v);
    const advertiseAddress = o["advertise-address"];
    if (!parseAddress(advertiseAddress))
      throw new UsageError(
        "--advertise-address is required: an IP address of this machine that nodes and pods can reach",
      );
    const { ClassController, Gateway, installCrds } = await import("../../gateway/mod.ts");
    const transport = await clusterTransport(o, "kubun-gateway");
    const settings = settingsOf(gatewayOptions, o);
    if (settings.gatewayApi) await installCrds(transport);
    const classes = new ClassController(transport, settings.ingressClass);
    const gateway = new Gateway({
      ...settings,
      transport,
      advertiseAddress,
      nodeName: o["hostname-override"] || nodeNameOf(),
    });
    const health = serveHealth({
      ...metricsAddress(o),
      notReady: () => gateway.notReady(),
      metrics: () => gateway.metrics(),
    });
    void classes.start();
    return runComponent(gateway).finally(() => Promise.all([classes.stop(), health.stop()]));
  },
});
