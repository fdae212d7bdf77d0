// Checks the arguments of all components before anything starts, by building each component's
// configuration from them.

import type { ApiTransport } from "../../client/transport.ts";
import { withFieldInErrors } from "../../components/model/arguments.ts";
import { clusterFeatures } from "../../components/model/features.ts";
import type { SpecDir } from "../../components/model/paths.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { openScheduler } from "../../components/scheduler/open.ts";
import { whyUnwritable } from "../../platform/writable.ts";
import { apiServerArgsOf, type ClusterSpec, hasNodeArguments } from "../model/spec.ts";
import { copyWarnings } from "./copies.ts";

/** Returns warnings. Throws a UsageError that names the argument. */
export async function checkArguments(spec: ClusterSpec, dir: SpecDir): Promise<string[]> {
  const warnings = await copyWarnings(spec, dir);
  const warnOf = (component: string) => (warning: string) =>
    void warnings.push(`${component}: ${warning}`);
  if (spec.apiServerArgs?.length) {
    const base = { ...clusterFeatures(spec), serviceAccount: { issuer: "", publicKeysPem: [] } };
    const { configureApiServer } = await import("../../components/apiserver/configure.ts");
    const warn = warnOf("kube-apiserver");
    const opening = configureApiServer(base, apiServerArgsOf(spec), warn, { dir });
    const opened = await opening.catch((error: Error) => {
      // The file may be one that only an isolated node has. The API server checks it when it starts
      // there.
      if (!spec.isolateNodes || !/no such file/i.test(error.message)) throw error;
    });
    for (const part of [opened?.encryption, opened?.authentication, opened?.authorization])
      part?.close();
    checkAuditLog(opened?.audit?.path);
  }
  if (spec.controllerManagerArgs?.length) {
    const { configureControllers } = await import("../../components/controller-manager/flags.ts");
    await configureControllers(spec.controllerManagerArgs, spec, warnOf("kube-controller-manager"));
  }
  const { schedulerArgs: args, schedulerConfig: config } = spec;
  if (args?.length || config) {
    const create = await openScheduler(
      { ...clusterFeatures(spec), transport: {} as ApiTransport },
      { args, config, cluster: spec, dir, warn: warnOf("kube-scheduler") },
    );
    // The scheduler validates its profiles when it is constructed, and calls the API only once it
    // is started.
    await withFieldInErrors({ name: "scheduler" }, create);
  }
  // An isolated node's files do not exist yet, so its kubelet checks them when it starts.
  const withoutNodeFiles = {
    kubeletArgs: spec.isolateNodes ? ["image-credential-provider-config="] : [],
  };
  if (hasNodeArguments(spec)) {
    const { configureNode, expandNodeArguments } = await import("./node-arguments.ts");
    await configureNode(
      [await expandNodeArguments(spec, dir, warnOf("node")), withoutNodeFiles],
      spec,
      warnOf("node"),
    );
  }
  for (const node of spec.perNode?.filter(hasNodeArguments) ?? [])
    await (await import("./node-arguments.ts")).configureNode(
      [node, withoutNodeFiles],
      spec,
      warnOf("node"),
    );
  return warnings;
}

function checkAuditLog(path: string | undefined): void {
  const reason = path && whyUnwritable(path, "file");
  if (reason)
    throw new SpecError(
      `{apiServer.args}: audit-log-path=${path} cannot be written, because ${reason}: correct that, or name another file with {apiServer.args} audit-log-path=FILE`,
    );
}
