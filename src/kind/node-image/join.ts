// `kubeadm join` in the node image.

import { readFileSync } from "node:fs";
import { isReservedNodeLabel } from "../../api/rules/node-labels.ts";
import { HttpTransport } from "../../client/http.ts";
import { loadKubeconfig } from "../../client/kubeconfig.ts";
import { nodes } from "../../client/resources.ts";
import { fetchSettings } from "../../cluster/credentials/tokens/published.ts";
import { caHashOf, formatToken, type JoinToken } from "../../cluster/credentials/tokens/text.ts";
import { fetchUnverifiedCa, parseServer } from "../../cluster/join/discovery.ts";
import { CONTAINERD_SOCKET } from "../../cluster/node/runtime.ts";
import { kubeletFlags } from "../../components/kubelet/flags.ts";
import { selfCommand } from "../../platform/program.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { FieldError } from "../config/field-error.ts";
import type { KubeadmConf } from "../config/kubeadm-conf.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { isFileOnlyFlag } from "../kubeadm/file-only-flags.ts";
import { ADMIN_CONF, EXTRA_ARGS_FILE, pkiFile } from "../kubeadm/node.ts";
import { PATCHES_VARIABLE } from "../kubeadm/patches.ts";
import { controlPlaneToken } from "./control-plane-token.ts";
import { dataDir, startService, writeFile } from "./service.ts";

function startJoin(
  server: string,
  token: JoinToken,
  { node, patchesDirectory }: Pick<KubeadmConf, "node" | "patchesDirectory">,
  ...flags: string[]
): Promise<void> {
  const { name, labels = {}, taints = [], kubeletArgs = [] } = node;
  // `kubun join` refuses these before it knows that the cluster is kind's.
  const isFileOnly = (argument: string): boolean => isFileOnlyFlag(kubeletFlags, flagOf(argument));
  const extraArgs = kubeletArgs.filter(isFileOnly).map((argument) => `--${argument}`);
  if (extraArgs.length > 0)
    writeFile(EXTRA_ARGS_FILE, `KUBELET_EXTRA_ARGS="${extraArgs.join(" ")}"\n`);
  const command = selfCommand(
    "join",
    server,
    `--data-dir=${dataDir.path}`,
    `--container-runtime-endpoint=${CONTAINERD_SOCKET}`,
    `--node-name=${name}`,
    ...Object.entries(labels).map(([key, value]) => `--node-label=${key}=${value}`),
    ...taints.map((taint) => `--node-taint=${taint}`),
    ...kubeletArgs
      .filter((argument) => !isFileOnly(argument))
      .map((argument) => `--kubelet-arg=${argument}`),
    "--v=1",
    ...flags,
  );
  // Every user of the host can read a command line.
  const variables = [
    `KUBUN_TOKEN=${formatToken(token)}`,
    ...(patchesDirectory ? [`${PATCHES_VARIABLE}=${patchesDirectory}`] : []),
  ];
  return startService(["env", ...variables, ...command].map(shellQuote).join(" "));
}

async function joinWorker(server: string, conf: KubeadmConf): Promise<void> {
  const [token] = conf.tokens;
  if (!token)
    throw new FieldError("JoinConfiguration: discovery.bootstrapToken.token", "is required");
  // kind sets unsafeSkipCAVerification.
  const { ca } = await fetchUnverifiedCa(server);
  await startJoin(server, { ...token, caHash: caHashOf(ca) }, conf);
}

/** kind has copied admin.conf and the CA from the first node. */
async function joinControlPlane(server: string, conf: KubeadmConf): Promise<void> {
  const { node } = conf;
  const config = await loadKubeconfig(ADMIN_CONF);
  const api = new HttpTransport(config);
  const token = {
    ...controlPlaneToken(readFileSync(pkiFile("ca.key"), "utf8")),
    caHash: caHashOf(config.ca!),
  };
  // On a control plane machine, --kubelet-arg replaces the cluster's arguments.
  const kubeletArgs = [
    ...((await fetchSettings(api)).kubeletArgs ?? []),
    ...(node.kubeletArgs ?? []),
  ];
  const labels = Object.fromEntries(
    Object.entries(node.labels ?? {}).filter(([key]) => !isReservedNodeLabel(key)),
  );
  await startJoin(
    server,
    token,
    { ...conf, node: { ...node, labels, kubeletArgs } },
    "--control-plane",
  );
  await api.patch({ ...nodes, name: node.name }, "merge", { metadata: { labels: node.labels } });
}

export const join = (conf: KubeadmConf): Promise<void> =>
  (conf.isControlPlane ? joinControlPlane : joinWorker)(parseServer(conf.endpoint), conf);
