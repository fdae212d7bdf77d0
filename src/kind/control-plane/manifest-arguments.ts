// The arguments that a static pod manifest gives a built-in component, with its paths resolved
// through the pod's volumes.

import { join, relative, resolve } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { readPemFile } from "../../components/model/flag-file.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { isWithin } from "../../platform/is-within.ts";
import { expand } from "../../pod/expand.ts";
import { Arguments, parseCommandLine } from "../kubeadm/command-line.ts";
import { kindFields } from "../kubeadm/documents.ts";
import { kubeadmArguments } from "../kubeadm/flags.ts";
import { argumentsOf, type ControlPlaneComponent } from "../kubeadm/images.ts";
import type { ControlPlaneHost } from "../kubeadm/node.ts";

export interface Manifest {
  component: ControlPlaneComponent;
  pod: core.Pod;
  container: core.Container;
}

const absolutePathOf = ({ workingDir = "" }: core.Container, path: string): string =>
  resolve("/", workingDir, path);

/** Undefined if no hostPath volume has the container's path. */
function hostPathOf({ pod, container }: Manifest, path: string): string | undefined {
  const absolute = absolutePathOf(container, path);
  const [mount] = (container.volumeMounts ?? [])
    .filter(({ mountPath }) => isWithin(absolute, resolve(mountPath)))
    .sort((a, b) => b.mountPath.length - a.mountPath.length);
  const source = pod.spec.volumes?.find(({ name }) => name === mount?.name)?.hostPath?.path;
  if (!mount || source === undefined) return undefined;
  return join(source, mount.subPath ?? "", relative(mount.mountPath, absolute));
}

/** Expands $(NAME) as the kubelet does. A static pod has no variables from API objects. */
function commandLineOf(container: core.Container, host: ControlPlaneHost): string[] {
  const fields: Record<string, string> = {
    "spec.nodeName": host.name,
    "status.hostIP": host.address,
    "status.podIP": host.address,
  };
  const variables = new Map<string, string | undefined>();
  const expanded = (text: string): string => expand(text, (name) => variables.get(name));
  for (const { name, value = "", valueFrom } of container.env ?? [])
    variables.set(name, valueFrom ? fields[valueFrom.fieldRef?.fieldPath ?? ""] : expanded(value));
  return parseCommandLine(argumentsOf(container).map(expanded)).map((argument) =>
    argument.replace(/^[^=]*/, (flag) => flag.replaceAll("_", "-")),
  );
}

const kindArguments = Object.entries(kindFields.controllerManager).map((pair) => pair.join("="));

export class ManifestArguments extends Arguments {
  readonly #manifest: Manifest;
  readonly #host: ControlPlaneHost;

  constructor(manifest: Manifest, host: ControlPlaneHost) {
    super(commandLineOf(manifest.container, host));
    this.#manifest = manifest;
    this.#host = host;
  }

  /** Whether kubeadm gives the component this argument. */
  isUsual(argument: string): boolean {
    const usual = kubeadmArguments(this.#manifest.component, this.#host);
    return usual.includes(argument) || kindArguments.includes(argument);
  }

  /** Where this process finds a path of the container. One in no hostPath volume is the node's. */
  pathOf(path: string): string {
    return hostPathOf(this.#manifest, path) ?? absolutePathOf(this.#manifest.container, path);
  }

  isInHostPath(path: string): boolean {
    return hostPathOf(this.#manifest, path) !== undefined;
  }

  takePath(flag: string): string | undefined {
    const path = this.take(flag);
    return path && this.pathOf(path);
  }

  /** Returns the content of the flag's file. */
  takeFile(flag: string): string | undefined {
    const path = this.takePath(flag);
    return path && readPemFile(flag, path);
  }

  takeKeyPair(certFlag: string, keyFlag: string): KeyPair | undefined {
    const cert = this.takeFile(certFlag);
    const key = this.takeFile(keyFlag);
    return cert && key ? { cert, key } : undefined;
  }
}
