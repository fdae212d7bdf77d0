// The arguments that a static pod manifest gives a built-in component, with its paths resolved
// through the pod's volumes.
import { existsSync, mkdirSync } from "node:fs";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { isWithin } from "../../kubelet/model/node-paths.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import type { RotatingKeyPair } from "../certificates/plane-pki.ts";
import type { ComponentFlags } from "../components/model/arguments.ts";
import { isFileOnlyFlag } from "../components/model/file-only-flags.ts";
import { readFlagFile } from "../components/model/flag-file.ts";
import { locatePaths, mapPaths, type PathUse } from "../components/model/paths.ts";
import { Arguments, flagOf, parseCommandLine } from "../kubeadm/command-line.ts";
import { kindFields } from "../kubeadm/documents.ts";
import { kubeadmArguments } from "../kubeadm/flags.ts";
import { argumentsOf, type ControlPlaneComponent } from "../kubeadm/images.ts";
import { specArgumentsOf } from "../kubeadm/manifests.ts";
import type { ControlPlaneHost } from "../kubeadm/node.ts";

export interface Manifest {
  component: ControlPlaneComponent;
  pod: core.Pod;
  container: core.Container;
}

/** A path that no hostPath volume has is the node's. */
function nodePathOf({ pod, container }: Manifest, path: string): string {
  const absolute = resolve("/", path);
  const [mount] = (container.volumeMounts ?? [])
    .filter(({ mountPath }) => isWithin(absolute, resolve(mountPath)))
    .sort((a, b) => b.mountPath.length - a.mountPath.length);
  const source = pod.spec.volumes?.find(({ name }) => name === mount?.name)?.hostPath?.path;
  if (!mount || source === undefined) return absolute;
  return join(source, mount.subPath ?? "", relative(mount.mountPath, absolute));
}

const kindArguments = Object.entries(kindFields.controllerManager).map((pair) => pair.join("="));

export class ManifestArguments extends Arguments {
  readonly #manifest: Manifest;
  readonly #host: ControlPlaneHost;

  constructor(manifest: Manifest, host: ControlPlaneHost) {
    super(parseCommandLine(argumentsOf(manifest.container)));
    this.#manifest = manifest;
    this.#host = host;
  }

  /** Whether kubeadm gives the component this argument. */
  isUsual(argument: string): boolean {
    const usual = kubeadmArguments(this.#manifest.component, this.#host);
    return usual.includes(argument) || kindArguments.includes(argument);
  }

  /** Where this process finds a path of the container. */
  pathOf(path: string): string {
    return nodePathOf(this.#manifest, path);
  }

  takePath(flag: string): string | undefined {
    const path = this.take(flag);
    return path && this.pathOf(path);
  }

  /** Returns the content of the flag's file. */
  takeFile(flag: string): string | undefined {
    const path = this.takePath(flag);
    return path && readFlagFile(flag, path);
  }

  /** Returns the contents of the files of a flag that may be repeated. */
  takeFiles(flag: string): string[] {
    const paths = this.takeAll(flag).flatMap((list) => list.split(","));
    return paths.map((path) => readFlagFile(flag, this.pathOf(path)));
  }

  takeKeyPair(certFlag: string, keyFlag: string): KeyPair | undefined {
    const cert = this.takeFile(certFlag);
    const key = this.takeFile(keyFlag);
    return cert && key ? { cert, key } : undefined;
  }

  /** Returns `own` if the files are its copies, so that its renewals need no restart. */
  takeCertificate(
    certFlag: string,
    keyFlag: string,
    own: RotatingKeyPair | undefined,
  ): RotatingKeyPair | undefined {
    const pair = this.takeKeyPair(certFlag, keyFlag);
    return !pair || pair.cert === own?.current.cert ? own : { current: pair, onRenewed() {} };
  }

  /**
   * Returns the rest for the component's own table, without what kubeadm sets and the cluster
   * does anyway.
   */
  forComponent(flags: ComponentFlags, dataDir: string): string[] {
    const isImplied = (argument: string): boolean => {
      const flag = flagOf(argument);
      const isUnread = flag in flags.managed || flag in flags.unused;
      return isFileOnlyFlag(flags.name, flag) || (isUnread && this.isUsual(argument));
    };
    return this.rest
      .filter((argument) => !isImplied(argument))
      .flatMap((argument) => this.#locate(flags, argument, dataDir));
  }

  #locate(flags: ComponentFlags, argument: string, dataDir: string): string[] {
    const inSpec = specArgumentsOf(this.#manifest.component, this.#host.cluster);
    if (inSpec.includes(argument)) return locatePaths(flags, [argument], dataDir);
    let isMissing = false;
    const onNode = (path: string, use: PathUse): string => {
      const found = this.pathOf(path);
      // The kubelet makes the directory of a volume, but may not have got to it yet.
      if (use === "output" && isAbsolute(path)) mkdirSync(dirname(found), { recursive: true });
      else isMissing ||= !existsSync(found);
      return found;
    };
    const located = mapPaths(flags, [argument], onNode);
    // A clone lacks the mounts of its source, and has a copy of each file that the spec names.
    const copies = inSpec.filter((each) => flagOf(each) === flagOf(argument));
    const isFromSpec = isMissing && this.#host.cluster.restoredFrom && copies.length > 0;
    return isFromSpec ? locatePaths(flags, copies, dataDir) : located;
  }
}
