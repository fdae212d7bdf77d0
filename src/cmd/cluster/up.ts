// `kubun up`: a whole cluster, in the foreground or detached.

import { resolve } from "node:path";
import { runDetached } from "../../cluster/lifecycle/launch.ts";
import { isScratchCluster } from "../../cluster/model/scratch-cluster.ts";
import { service } from "../../cluster/model/service-start.ts";
import { isInClusterNamespaces } from "../../cluster/model/user.ts";
import { setVerbosity } from "../../platform/log.ts";
import { isServiceComingBack } from "../model/cluster-lock.ts";
import {
  clusterToInspect,
  clusterToStart,
  lockClusterToStart,
  newClusterNotice,
} from "../model/find-cluster.ts";
import { command } from "../model/flags.ts";
import { checkOutputFlag, flags, settings } from "./up/flags.ts";
import { withName, withSpecValues } from "./up/request.ts";

export default command({
  name: "up",
  description:
    "KUBUN_KUBERNETES_VERSION chooses the version of a new cluster, unless a flag or a ClusterSpec does.",
  suggestions: {
    "-d": "--detach",
    "--wait": "--detach",
    "--agents": "--nodes",
    "--workers": "--nodes",
    "--servers": "--control-planes",
    "--ha": "--control-planes 3",
    "--cni": "--network",
    "--api-port": "--port",
    "--apiserver-port": "--port",
    "--cluster-cidr": "--pod-cidr",
    "--pod-network-cidr": "--pod-cidr",
    "--container-runtime": "--runtime",
    "--write-kubeconfig": "--kubeconfig",
    "--write-kubeconfig-mode": "--owner",
    "--https-listen-port": "--port",
    "--datastore-endpoint": "--etcd-servers",
    "--disable-agent": "--control-plane-only",
    "--disable-kube-proxy": "--disable kube-proxy",
    "--etcd-snapshot-schedule-cron": "--backup-schedule",
    "--etcd-snapshot-retention": "--backup-keep",
    "--etcd-snapshot-dir": "--backup-to",
    "--kube-apiserver-arg": "--apiserver-arg",
    "--kube-controller-manager-arg": "--controller-manager-arg",
    "--kube-scheduler-arg": "--scheduler-arg",
    "--kube-proxy-arg": "--proxy-arg",
    "--apiserver-cert-extra-sans": "--tls-san",
    "--advertise-address": "--node-ip",
  },
  examples: [
    ["kubun up --name dev --detach", "Start the cluster dev with one node in the background"],
    ["kubun up --name dev --detach --nodes 3 --network calico", "Start three nodes with Calico"],
    [
      "kubun up --name dev --detach --kubernetes-version 1.36",
      "Create the cluster dev with Kubernetes 1.36, or upgrade it from 1.35",
    ],
    [
      "kubun up --name dev --detach --config cluster.yaml",
      "Start the cluster that a ClusterSpec describes; 'kubun config' prints one",
    ],
    ["kubun up --name dev --dry-run --config cluster.yaml", "Show what that file would change"],
    [
      "kubun up --name sim --control-plane-only --simulated-nodes 100",
      "Run only the control plane and simulated nodes, in the foreground and without root",
    ],
  ],
  everydayFlags: {
    name: "cluster name; adds the context kubun-NAME",
    detach: "run in the background; return when ready",
    nodes: "number of nodes",
    "kubernetes-version": "minor version of Kubernetes, or latest",
    config: "ClusterSpec, or configuration file of kind",
    registry: "serve an image registry on localhost",
    "control-plane-only": "run no node; does not need root",
    "simulated-nodes": "number of nodes that run no containers",
  },
  flags,
  settings,
  async run(values, _args, given) {
    setVerbosity(values.v);
    if (values["detached-child"])
      return runDetached("up", values["data-dir"], values.v, values.preload);
    checkOutputFlag(values);
    // The detached process would keep the preflight checks and their 40 modules in memory.
    const [{ up }, { reporter }, { ScratchDir }] = await Promise.all([
      import("../../cluster/lifecycle/up.ts"),
      import("./up/report.ts"),
      import("../../cluster/lifecycle/temporary/scratch.ts"),
    ]);
    if (service.start)
      await (await import("../../cluster/lifecycle/service/wait.ts")).waitForMachine(
        values["data-dir"],
      );
    // The cluster has saved what the last working ClusterSpec said.
    const config = service.start?.rejection === undefined ? values.config : undefined;
    return withSpecValues({ values: { ...values, config }, given }, async (request, listEdits) => {
      const selector = {
        name: request.name,
        "data-dir": given.has("data-dir") ? values["data-dir"] : undefined,
        lock: values.lock,
      };
      const isDryRun = values["dry-run"];
      const { dir, name } = isDryRun
        ? clusterToInspect(selector)
        : isServiceComingBack(values["data-dir"])
          ? clusterToStart(selector)
          : await lockClusterToStart(selector);
      // A killed `kubun run` may still hold node ports and host ports.
      if (!isDryRun && !isScratchCluster(dir.path) && !isInClusterNamespaces())
        await ScratchDir.removeAbandoned();
      const notice = await newClusterNotice(selector, dir);
      if (notice) process.stderr.write(`${notice}\n`);
      const kubeconfig = given.has("kubeconfig")
        ? resolve(values.kubeconfig || dir.file("admin.kubeconfig"))
        : undefined;
      const named = withName(request, name);
      const options = {
        detach: values.detach,
        verbosity: given.has("v") ? values.v : undefined,
        owner: values.owner,
        kubeconfig,
        listEdits,
      };
      if (isDryRun)
        return (await import("./up/dry-run.ts")).dryRun(dir, named, options, values.output);
      return up(dir, named, options, reporter);
    });
  },
  adjustServiceFlags: async (texts) => (await import("./up/service.ts")).flagsForService(texts),
});
