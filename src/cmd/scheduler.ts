// `kubun scheduler`: kube-scheduler with upstream's flags.

import { settingsOf } from "../api/options/settings.ts";
import { userAgentOf } from "../api/version.ts";
import { HttpTransport } from "../client/http.ts";
import { defaultConfig } from "../client/kubeconfig.ts";
import { configFlag } from "../cluster/components/model/component-config.ts";
import { schedulerFactory, schedulerFlags } from "../cluster/components/scheduler.ts";
import { schedulerConfig, unusedSchedulerFlags } from "../cluster/components/upstream/scheduler.ts";
import { setVerbosity } from "../platform/log.ts";
import { schedulerOptions } from "../scheduler/settings.ts";
import { componentCommand } from "./component-command.ts";
import { leaderFlags, runAsLeader } from "./leader-election.ts";
import { verbosity } from "./model/flags.ts";
import { clientFlags } from "./model/shared-flags.ts";
import { runComponent } from "./run-component.ts";
import { secureFlags, serveSecurePort } from "./secure-port.ts";

export default componentCommand({
  name: "scheduler",
  summary: "Runs the Kubernetes scheduler, which assigns pods to nodes",
  examples: [
    [
      "kubun kube-scheduler --kubeconfig admin.kubeconfig",
      "Schedule pods with the default profile",
    ],
    [
      "kubun kube-scheduler --kubeconfig admin.kubeconfig --config scheduler.yaml",
      "Use the profiles of a KubeSchedulerConfiguration",
    ],
  ],
  flags: {
    ...clientFlags,
    ...leaderFlags("kube-scheduler"),
    ...secureFlags("kube-scheduler"),
    config: configFlag(schedulerConfig.kind),
    ...schedulerFlags.flags,
    v: verbosity,
  },
  settings: schedulerOptions,
  unused: unusedSchedulerFlags,
  config: schedulerConfig,
  async run(o, _args, given, flags) {
    setVerbosity(o.v);
    const transport = new HttpTransport(
      await defaultConfig(o.kubeconfig || undefined, o.master ? { server: o.master } : {}),
      {
        userAgent: userAgentOf("kube-scheduler", settingsOf(schedulerOptions, o).kubernetesVersion),
        stripManagedFields: true,
        bigInts: true,
      },
    );
    const create = await schedulerFactory(o.config, o.plugin);
    const scheduler = create({ transport, ...settingsOf(schedulerOptions, o) });
    await using _ = await serveSecurePort("kube-scheduler", o, given, {
      transport,
      componentInfo: () => ({ ...scheduler.described, flags: () => flags }),
      component: {
        // A standby counts as ready.
        notReady: () => (o["leader-elect"] ? scheduler.apiProblem() : scheduler.notReady()),
        metrics: () => scheduler.metrics.text(),
        resourceMetrics: () => scheduler.metrics.resourcesText(),
        nativeHistograms: () => scheduler.metrics.native,
      },
    });
    return o["leader-elect"]
      ? await runAsLeader(transport, scheduler, o)
      : await runComponent(scheduler);
  },
});
