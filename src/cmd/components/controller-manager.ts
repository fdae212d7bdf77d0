// `kubun controller-manager`: kube-controller-manager with upstream's flags.

import {
  controllerManagerDefinition,
  controllerManagerFromFlags,
} from "../../components/controller-manager/command-line.ts";
import { setVerbosity } from "../../platform/log.ts";
import { componentCommand } from "./component-command.ts";
import { runElected } from "./leader-election.ts";

export default componentCommand({
  ...controllerManagerDefinition,
  examples: [
    [
      "kubun kube-controller-manager --kubeconfig admin.kubeconfig --allocate-node-cidrs --cluster-cidr 10.244.0.0/16",
      "Run the default controllers and allocate pod CIDRs to nodes",
    ],
  ],
  async run(values, _args, given, texts) {
    setVerbosity(values.v);
    await using resources = new AsyncDisposableStack();
    return await runElected(
      await controllerManagerFromFlags({ values, given, texts }, { resources }),
    );
  },
});
