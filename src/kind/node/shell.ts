// What a shell finds in a kind node.

import { VERSION_VARIABLE } from "../../cluster/model/default-version.ts";
import { type FeatureSpec, versionOf } from "../../components/model/features.ts";
import { selfCommand } from "../../platform/program.ts";
import { ADMIN_CONF } from "../kubeadm/node.ts";

const NODE_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const MACHINE_VARIABLE = /^(KUBECONFIG|KUBECACHEDIR|TMPDIR|XDG_.*)$/;

/** The caller's environment, with a kind node's values for the variables that describe a machine. */
export function nodeEnvironment(name: string, index: number): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !MACHINE_VARIABLE.test(name));
  return {
    ...Object.fromEntries(kept),
    // The node has the machine's programs, wherever those are installed.
    PATH: `${NODE_PATH}:${process.env.PATH}`,
    HOME: "/root",
    HOSTNAME: name,
    ...(index === 0 && { KUBECONFIG: ADMIN_CONF }),
  };
}

export function nodePrograms(spec: FeatureSpec, index: number): Record<string, string[]> {
  const etcdTool = selfCommand("etcd-tool");
  return {
    kubeadm: ["env", `${VERSION_VARIABLE}=${versionOf(spec)}`, ...selfCommand("kubeadm")],
    ...(index === 0 && { etcdctl: etcdTool, etcdutl: etcdTool }),
  };
}
