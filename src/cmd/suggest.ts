// Suggestions for unknown commands.

import { closestMatch } from "../api/options/nearest.ts";
import { displayName } from "../components/model/component-names.ts";
import { UsageError } from "./model/flags.ts";
import { aliases } from "./names.ts";
import { commands } from "./table.ts";

/**
 * Commands of kind, k3d, minikube, k3s and docker, keyed by the equivalent command line to suggest.
 */
const equivalents: Readonly<Record<string, readonly string[]>> = {
  "kubun up --name NAME": [
    "start",
    "create",
    "init",
    "run",
    "server",
    "cluster create",
    "cluster start",
    "compose up",
  ],
  "kubun down --name NAME && kubun up --name NAME --detach": ["restart", "compose restart"],
  "kubun up --name NAME --nodes N": ["node add", "node create"],
  "kubun down": ["stop", "kill", "cluster stop", "compose down"],
  "kubun down --purge": ["delete", "destroy", "reset", "rm", "cluster delete"],
  "kubun status": ["ps", "info", "ip", "node list", "get nodes"],
  "kubun list": ["ls", "get", "clusters", "cluster list", "profile list"],
  "kubun kubeconfig": ["get kubeconfig", "export kubeconfig"],
  "kubun console": ["dashboard", "ui"],
  "kubun logs": ["export logs"],
  "kubun doctor": ["check", "check-config", "preflight"],
  "kubun hosts exec": ["ssh", "exec"],
  "kubun image build": ["build"],
  "kubun image import": ["import", "load image-archive"],
  "kubun image load": ["load", "cache add"],
  "kubun image list": ["images"],
  "kubun image rm": ["rmi", "image remove", "image delete"],
  "kubun etcd snapshot save": ["snapshot", "etcd-snapshot"],
  "kubun etcd snapshot restore": ["snapshot restore", "etcd-snapshot restore"],
  "kubectl apply": ["apply"],
  "kubectl describe": ["describe"],
  "kubectl get pods": ["get pods"],
};

/** Upstream's commands that kubun lacks. */
const missingCommands: readonly string[] = [
  "calicoctl cluster",
  "calicoctl datastore",
  "calicoctl ipam configure",
  "calicoctl ipam split",
  "calicoctl node checksystem",
  "calicoctl node diags",
  "calicoctl node run",
  "calicoctl validate",
  "calicoctl version",
];

/**
 * Looks up the first two words, or else the first word, in `equivalents`, and returns the command
 * line to suggest.
 */
function equivalentOf(words: readonly string[]): string | undefined {
  const find = (typed: string | undefined) =>
    Object.keys(equivalents).find((line) => equivalents[line]!.includes(typed ?? ""));
  return find(words.slice(0, 2).join(" ")) ?? find(words[0]);
}

/**
 * @param group the leading words that name a known command group, such as ["calicoctl", "ipam"]
 * @param rest the words after them, of which the first is unknown
 */
export function unknownCommand(group: readonly string[], rest: readonly string[]): UsageError {
  const prefix = group.map((word) => `${word} `).join("");
  if (missingCommands.includes(prefix + rest[0]))
    return new UsageError(
      `kubun does not have upstream's '${prefix}${rest[0]}'; 'kubun help ${group[0]}' lists the commands`,
    );
  const names = commands
    .filter((c) => c.name.startsWith(prefix))
    .map((c) => c.name.slice(prefix.length).split(" ")[0]!);
  const near = closestMatch(
    rest[0]!,
    group.length > 0 ? names : [...names, ...Object.keys(aliases)],
  );
  const suggestion = equivalentOf([...group, ...rest]) ?? (near && displayName(prefix + near));
  const hint = suggestion ? `did you mean '${suggestion}'? ` : "";
  const list = `'kubun help ${displayName(prefix).trim() || "--all"}' lists the commands`;
  return new UsageError(
    `unknown command ${JSON.stringify(displayName(prefix) + rest[0])}; ${hint}${list}`,
  );
}
