// `kubun scheduler`: kube-scheduler with upstream's flags.

import {
  schedulerDefinition,
  schedulerFromFlags,
} from "../../components/scheduler/command-line.ts";
import { setVerbosity } from "../../platform/log.ts";
import { componentCommand } from "./component-command.ts";
import { runElected } from "./leader-election.ts";

export default componentCommand({
  ...schedulerDefinition,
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
  async run(values, _args, given, texts) {
    setVerbosity(values.v);
    await using resources = new AsyncDisposableStack();
    return await runElected(await schedulerFromFlags({ values, given, texts }, { resources }));
  },
});
