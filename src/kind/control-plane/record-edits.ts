// Writes the record of cluster/model/manifest-edits.ts.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import {
  editsDirOf,
  editsFileOf,
  type ManifestEdits,
  nodeFileCopyOf,
} from "../../cluster/model/manifest-edits.ts";
import { ENCRYPTION_ARGUMENT } from "../../cluster/model/spec.ts";
import { FILE_FIELD } from "../../components/model/paths.ts";
import { writeDurable } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { isCredentialFile } from "../kubeadm/credentials.ts";
import { ETCD_CLIENT_PORT } from "../kubeadm/flags.ts";
import { staticPodManifest } from "../kubeadm/manifests.ts";
import type { ControlPlaneHost } from "../kubeadm/node.ts";
import { ManifestArguments } from "./manifest-arguments.ts";
import { inputFilesOf, type OpenedName } from "./manifest-flags.ts";

/** Adds the files in the directories, and those that the files name. Leaves out missing ones. */
function withReferencedFiles(paths: readonly string[]): Map<string, Buffer> {
  const pending = new Set(paths);
  const contents = new Map<string, Buffer>();
  for (const path of pending) {
    const entry = existsSync(path) ? statSync(path) : undefined;
    if (entry?.isDirectory() && paths.includes(path))
      for (const name of readdirSync(path)) pending.add(join(path, name));
    // A copy gets its own.
    if (!entry?.isFile() || isCredentialFile(path)) continue;
    const content = readFileSync(path);
    contents.set(path, content);
    for (const [, named] of content.toString().matchAll(FILE_FIELD))
      pending.add(resolve(dirname(path), named!));
  }
  return contents;
}

export interface EditedManifest {
  name: OpenedName;
  pod: core.Pod;
  host: ControlPlaneHost;
  dataDir: string;
  /** Whether etcd's manifest runs the cluster's own store. */
  hasOwnEtcd: boolean;
}

/** Compares a manifest with the generated one. Undefined if a copy needs nothing of it. */
function editsOf({
  name,
  pod,
  host,
  dataDir,
  hasOwnEtcd,
}: EditedManifest): ManifestEdits | undefined {
  const { containers, volumes = [], hostAliases } = pod.spec;
  const container = containers.find((each) => each.name === name) ?? containers[0]!;
  const args = new ManifestArguments({ component: name, pod, container }, host);
  const generated = staticPodManifest(name, host, () => true);
  const usualContainer = generated.spec.containers[0]!;
  const usual = new ManifestArguments(
    { component: name, pod: generated, container: usualContainer },
    host,
  );
  const valuesOf = ({ rest }: ManifestArguments, flag: string): string =>
    rest.filter((each) => flagOf(each) === flag).join("\n");
  const isUsualVolume = ({ name, hostPath }: core.Volume): boolean =>
    generated.spec.volumes!.some(
      (each) => each.name === name && each.hostPath?.path === hostPath?.path,
    );
  const isUsualMount = ({ name, mountPath }: core.VolumeMount): boolean =>
    usualContainer.volumeMounts!.some((each) => each.name === name && each.mountPath === mountPath);
  const lists = {
    args: args.rest.filter(
      (each) => valuesOf(args, flagOf(each)) !== valuesOf(usual, flagOf(each)),
    ),
    removedFlags: usual.rest.map(flagOf).filter((flag) => !valuesOf(args, flag)),
    volumes: volumes.filter((each) => !isUsualVolume(each)),
    volumeMounts: (container.volumeMounts ?? []).filter((each) => !isUsualMount(each)),
    files: inputFilesOf({ name, args, host, dir: { path: dataDir } }),
  };
  const servers = args.take("etcd-servers");
  const isOwnEtcd = hasOwnEtcd && servers?.split(",").every((url) => isOwnEtcdUrl(url, host));
  const otherEtcd = isOwnEtcd ? undefined : servers;
  if (Object.values(lists).flat().length === 0 && !hostAliases && !otherEtcd) return undefined;
  const encryptionConfig = args.takePath(ENCRYPTION_ARGUMENT);
  return {
    version: 1,
    ...lists,
    hostAliases,
    workingDir: container.workingDir,
    encryptionConfig,
    otherEtcd,
  };
}

function isOwnEtcdUrl(text: string, { cluster, name, address }: ControlPlaneHost): boolean {
  if (cluster.etcd) return cluster.etcd.servers.includes(text);
  const url = URL.parse(text);
  const hosts = ["localhost", "127.0.0.1", "[::1]", name, address, `[${address}]`];
  return url !== null && hosts.includes(url.hostname) && Number(url.port) === ETCD_CLIENT_PORT;
}

function writeIfChanged(path: string, content: Buffer): void {
  if (!existsSync(path) || !content.equals(readFileSync(path))) writeDurable(path, content, 0o600);
}

/** Saves the edits with the current content of their files. It writes only what has changed. */
function recordEdits(dataDir: string, name: OpenedName, edits: ManifestEdits | undefined): void {
  const dir = editsDirOf(dataDir, name);
  if (!edits) return rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const copyOf = (path: string): string => nodeFileCopyOf(dataDir, name, path);
  const contents = withReferencedFiles(edits.files);
  // A file that is written in place is empty for a moment.
  for (const [path, content] of contents)
    if (content.length > 0 || !existsSync(copyOf(path))) writeIfChanged(copyOf(path), content);
  // The component still has what it read from a file that is gone.
  const files = [...new Set([...edits.files, ...contents.keys()])].filter((path) =>
    existsSync(copyOf(path)),
  );
  const encryptionConfig = files.find((path) => path === edits.encryptionConfig);
  const record = editsFileOf(dataDir, name);
  writeIfChanged(record, Buffer.from(JSON.stringify({ ...edits, files, encryptionConfig })));
  const needed = [record, ...files.map(copyOf)];
  for (const entry of readdirSync(dir))
    if (!needed.includes(join(dir, entry))) rmSync(join(dir, entry), { force: true });
}

/** Milliseconds between looks at the files, which a component may reload without a restart. */
const PERIOD = 1000;

/** Keeps the record of each component's last manifest that has started. */
export class EditRecorder {
  readonly #timers = new Map<OpenedName, ReturnType<typeof setInterval>>();
  #lastError = "";

  /** Never throws: a backup finds out for itself whether it has the keys. */
  follow(manifest: EditedManifest): void {
    const { name, dataDir } = manifest;
    clearInterval(this.#timers.get(name));
    this.#logErrors(() => {
      const edits = editsOf(manifest);
      const record = (): void => this.#logErrors(() => recordEdits(dataDir, name, edits));
      if (edits) this.#timers.set(name, setInterval(record, PERIOD));
      record();
    });
  }

  stop(): void {
    for (const timer of this.#timers.values()) clearInterval(timer);
  }

  #logErrors(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (`${error}` !== this.#lastError)
        logger("kubun").error("Failed to save a manifest's edits for backups", error);
      this.#lastError = `${error}`;
    }
  }
}
