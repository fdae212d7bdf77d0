// Finds the files that a spec's input files name in turn, as a kubeconfig names its certificates.
import { existsSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import { parseDocument } from "../../api/config/documents.ts";
import { valuesAt } from "../../api/rules/references/references.ts";
import { copyOf, digestOf, originalOf, SPEC_FILES_DIR } from "../../components/model/paths.ts";
import { writeDurable } from "../../platform/files.ts";
import { readTextFile } from "../../platform/text-file.ts";
import type { SpecSettings } from "../model/spec.ts";
import { pathsOf } from "./files.ts";

/** In the syntax of `valuesAt`. */
const fileFields: readonly string[] = [
  // A kubeconfig
  "clusters.cluster.certificate-authority",
  "users.user.client-certificate|client-key|tokenFile",
  // An AdmissionConfiguration, and a plugin's configuration in it or in a file of its own
  "plugins.path",
  "plugins.configuration.kubeConfigFile|staticManifestsDir",
  "plugins.configuration.imagePolicy.kubeConfigFile",
  "kubeConfigFile|staticManifestsDir",
  "imagePolicy.kubeConfigFile",
  // An AuthorizationConfiguration
  "authorizers.webhook.connectionInfo.kubeConfigFile",
  // The configurations of the scheduler, kube-proxy and the kubelet
  "clientConnection.kubeconfig",
  "extenders.tlsConfig.caFile|certFile|keyFile",
  "authentication.x509.clientCAFile",
  "tlsCertFile|tlsPrivateKeyFile",
];

interface NamedFile {
  /** In the form of a stored path. */
  path: string;
  original: string;
  copy: string;
}

function documentIn(file: string): unknown {
  if (!statSync(file, { throwIfNoEntry: false })?.isFile()) return undefined;
  try {
    return parseDocument(readTextFile(file), { allowDuplicates: true });
  } catch {
    // A certificate or a list of tokens is no YAML, and names no file.
    return undefined;
  }
}

/** Each field that names a file, with a function that changes it. */
function referencesIn(document: unknown, parent: string, dataDir: string) {
  const found = fileFields.flatMap((each) => valuesAt(document, each));
  return found.flatMap(({ field, value, parent: struct }) => {
    if (typeof value !== "string" || value === "") return [];
    const path = isAbsolute(value) ? value : join(dirname(parent), value);
    // After `linkCopies`, the field names a copy, perhaps in an earlier data directory.
    const linked = join(dataDir, SPEC_FILES_DIR, basename(path));
    const isLinked = basename(dirname(path)) === SPEC_FILES_DIR && existsSync(linked);
    const copy = isLinked ? linked : copyOf(path, dataDir);
    const set = (to: string): void => void Reflect.set(struct, field.split(".").at(-1)!, to);
    return { path, original: originalOf(path, dataDir), copy, set };
  });
}

/** Reads the copies. It reads that of a yielded file only when it is resumed. */
export function* namedFilesOf(inputs: readonly string[], dataDir: string): Generator<NamedFile> {
  // The loop also visits the files that it adds.
  const paths = new Map(inputs.map((path) => [copyOf(path, dataDir), path]));
  for (const [copy, path] of paths)
    for (const file of referencesIn(documentIn(copy), path, dataDir)) {
      if (paths.has(file.copy)) continue;
      paths.set(file.copy, file.path);
      yield file;
    }
}

function linkCopy({ path, copy }: NamedFile, dataDir: string): void {
  const document = documentIn(copy);
  const references = referencesIn(document, path, dataDir);
  for (const each of references) each.set(existsSync(each.copy) ? each.copy : each.original);
  if (references.length > 0) writeDurable(copy, JSON.stringify(document, undefined, 2), 0o600);
}

/**
 * In a restored or cloned cluster, makes the copy of an input file name the other copies, unless
 * all the originals are as they were. The first start then uses that copy.
 * @returns the paths that the spec names, and that neither exist nor have a copy
 */
export async function linkCopies(spec: SpecSettings, dataDir: string): Promise<string[]> {
  const fileAt = (path: string): NamedFile => ({
    path,
    original: originalOf(path, dataDir),
    copy: copyOf(path, dataDir),
  });
  const inputs = await pathsOf(spec, "input");
  const families = inputs.map((path) => [fileAt(path), ...namedFilesOf([path], dataDir)]);
  for (const family of families) {
    const copied = family.filter(({ copy }) => existsSync(copy));
    if (copied.some(({ original, copy }) => digestOf(original) !== digestOf(copy)))
      for (const file of copied) linkCopy(file, dataDir);
  }
  const ofMachine = [
    ...(await pathsOf(spec, "node")),
    ...(spec.dockerConfig ? [spec.dockerConfig] : []),
  ];
  return [...families.flat(), ...ofMachine.map(fileAt)]
    .filter(({ original, copy }) => !existsSync(original) && !existsSync(copy))
    .map(({ original }) => original);
}
