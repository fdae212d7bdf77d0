// `kubun run`: runs a command against a temporary cluster.

import { constants } from "node:os";
import { resolve } from "node:path";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { runKeeper } from "../../cluster/lifecycle/temporary/keeper.ts";
import { Keeper } from "../../cluster/lifecycle/temporary/keeper-client.ts";
import { environmentVersion } from "../../cluster/model/default-version.ts";
import { endpointsOf } from "../../cluster/model/endpoints.ts";
import { sudoUser } from "../../cluster/model/owner.ts";
import { storedCluster } from "../../cluster/model/remedy.ts";
import { encodeValues } from "../../cluster/model/spec-values.ts";
import { becomeUser, userEnvironment } from "../../cluster/model/sudo-user.ts";
import { kubernetesVersionLabel } from "../../cluster/model/title.ts";
import {
  findProgram,
  forwardedSignals,
  runForwardingSignals,
} from "../../cluster/processes/foreground.ts";
import { resolveSpec } from "../../cluster/spec/resolve.ts";
import { command, UsageError } from "../model/flags.ts";
import { departuresOf, variablesOf } from "./run/announce.ts";
import { runFlags, withRunDefaults } from "./run/flags.ts";
import { withSpecValues } from "./up/request.ts";

export default command({
  name: "run",
  summary: "Runs a command with a temporary cluster, and deletes the cluster afterwards",
  usage: "-- COMMAND [ARGUMENT...]",
  description: `The command gets KUBECONFIG and KUBUN_CLUSTER, and kubun returns its exit code. If that is not 0, kubun prints why workloads do not serve.
With --nodes, it also gets KUBUN_INGRESS_URL, KUBUN_INGRESS_PORT and KUBUN_INGRESS_HTTPS_PORT, and with --registry, KUBUN_REGISTRY.
By default the cluster has one simulated node, and needs neither root nor Linux.
The other settings of 'kubun up' work too.`,
  examples: [
    ["kubun run -- pytest", "Run tests against a control plane with a simulated node"],
    [
      "kubun run -- helm install app ./chart --wait",
      "Fail if a kubelet would reject the chart's pods",
    ],
    [
      "kubun run --keep-on-failure artifacts -- go test ./...",
      "Save logs, events and objects if the tests fail",
    ],
    [
      "kubun run --as-user --nodes 1 -- make e2e",
      "Use a node that runs containers; under sudo, make still runs as you",
    ],
    ["kubun run --from prepared -- cargo test", "Use a copy of the cluster prepared"],
  ],
  flags: runFlags,
  maxArguments: Number.POSITIVE_INFINITY,
  forwardsArguments: true,
  async run(values, [name, ...args], given) {
    if (values.keeper) return runKeeper();
    if (name === undefined) throw new UsageError("name the command to run: kubun run -- COMMAND");
    if (values.share.length > 0 && values.from === undefined)
      throw new UsageError("--share needs --from");
    const user = values["as-user"] ? sudoUser() : undefined;
    const inherited = user ? userEnvironment(user) : process.env;
    const program = findProgram(name, inherited);
    if (typeof program === "number") return program;
    const [file = name, ...rest] = user ? [...becomeUser(user), program, ...args] : [name, ...args];
    const path = user ? findProgram(file) : program;
    if (typeof path === "number") return path;
    const rawArgs = process.argv.slice(3);
    const underSudo = ["run", ...(values["as-user"] ? [] : ["--as-user"]), ...rawArgs];
    const artifacts = values["keep-on-failure"];
    // Look for --config in the raw arguments: after a flag file is merged, `given` lists the file's
    // flags instead of "config".
    const hasTopology =
      values.from !== undefined ||
      rawArgs.slice(0, -args.length - 1).some((word) => /^--config(=|$)/.test(word));
    const { request, listEdits } = await withSpecValues(
      { values, given },
      async (requested, listEdits) => {
        // Use a free port unless --port is given, because a file from `kubun config` has the port of
        // a cluster that may be running.
        const all = withRunDefaults(
          given.has("port") ? requested : { ...requested, port: 0 },
          hasTopology,
        );
        // Validate the spec in this process, where an error can name the line of the file.
        if (values.from === undefined)
          resolveSpec(
            undefined,
            { kubernetesVersion: environmentVersion(), ...all },
            {
              path: "",
              state: "stopped",
              nodeName: nodeNameOf(),
            },
          );
        return { request: encodeValues(all), listEdits };
      },
    );
    const options = { detach: true, verbosity: values.v, owner: values.owner, listEdits };
    const keeper = new Keeper({
      request,
      options,
      underSudo,
      from: values.from,
      share: values.share,
      artifacts: artifacts && resolve(artifacts),
    });
    const interrupted = Promise.withResolvers<number>();
    for (const signal of forwardedSignals)
      process.on(signal, () => interrupted.resolve(128 + constants.signals[signal]));
    const started = await Promise.race([keeper.started, interrupted.promise]);
    if (typeof started === "number") return keeper.finish("interrupted").then(() => started);
    const cluster = storedCluster({ path: started.dataDir })!;
    process.stderr.write(`kubun: the temporary cluster runs ${kubernetesVersionLabel(cluster)}\n`);
    const endpoints = endpointsOf(started.dataDir, cluster);
    for (const line of departuresOf(cluster, endpoints)) process.stderr.write(`kubun: ${line}\n`);
    const env = { ...inherited, ...variablesOf(started, endpoints) };
    const code = await runForwardingSignals(path, file, rest, env, (pid) =>
      keeper.trackCommand(pid),
    );
    const isClean = await keeper.finish(code === 0 ? "passed" : "failed");
    return code || (isClean ? 0 : 1);
  },
});
