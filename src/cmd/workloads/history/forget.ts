// `kubun history forget`

import { existsSync } from "node:fs";
import { knownClusters } from "../../../cluster/catalog/catalog.ts";
import { oldSecretsNote, wayBackFile } from "../../../cluster/model/way-back.ts";
import { userConfig, userKubeconfig } from "../../model/api-config.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { command, optionalText, UsageError } from "../../model/flags.ts";
import { connectHistory } from "./client.ts";
import { parseObjectArgs, TIMEOUT, toHistoryError } from "./request.ts";

export default command({
  name: "history forget",
  usage: "KIND/NAME",
  description:
    "The object itself stays. Backups and etcd's own files may still have earlier values, so also revoke a leaked credential.",
  examples: [
    ["kubun history forget secret/db -n shop", "Erase every recorded value of a Secret"],
    [
      "kubun history forget namespace/shop",
      "Erase the history of a namespace and of everything in it",
    ],
  ],
  flags: {
    ...clusterFlags,
    kubeconfig: userKubeconfig,
    namespace: {
      ...optionalText("NAME", "namespace of the object (default: that of the context)"),
      short: "n",
    },
  },
  maxArguments: 2,
  async run(values, args) {
    const { resource, name } = parseObjectArgs(args);
    if (!name)
      throw new UsageError("expected KIND/NAME, or namespace/NAME for everything in a namespace");
    const config = await userConfig(values.kubeconfig, values);
    const namespace = values.namespace ?? (config.namespace || "default");
    using services = connectHistory(config);
    const { changes } = await services.history
      .forget({ resource, namespace, name }, { timeout: TIMEOUT })
      .catch((error: unknown) => {
        throw toHistoryError(error, "erase", config.server);
      });
    if (changes === 0)
      throw new Error(
        `nothing was erased: the history has no ${resource}/${name}; check the name and --namespace`,
      );
    process.stdout.write(
      `Erased ${changes} ${changes === 1 ? "change" : "changes"} of ${resource}/${name}.\n`,
    );
    for (const known of knownClusters())
      if (known.cluster?.server === config.server && existsSync(wayBackFile(known)))
        process.stdout.write(`${oldSecretsNote(wayBackFile(known))}.\n`);
  },
});
