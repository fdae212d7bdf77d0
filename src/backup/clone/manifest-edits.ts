import { cpSync } from "node:fs";
import { join } from "node:path";
import { splitPair } from "../../api/options/option.ts";
import {
  editsDirOf,
  editsFileOf,
  MANIFEST_EDITS_DIR,
  readManifestEdits,
} from "../../cluster/model/manifest-edits.ts";
import { tryReadDir } from "../../cluster/model/state-dir.ts";
import { writeDurable } from "../../platform/files.ts";

/** A clone has its own CAs and keys. */
const IDENTITY_FLAGS =
  /^((requestheader-)?client-ca-file|root-ca-file|tls-(cert|private-key)-file|(kubelet|proxy)-client-.*|cluster-signing-.*-file|service-account-(\w+-)?(key-file|endpoint))$/;

/** Gives the clone the edits of a kind cluster's manifests, other than those of its identity. */
export function copyManifestEdits(
  source: string,
  clone: string,
  note: (line: string) => void,
): void {
  for (const component of tryReadDir(join(source, MANIFEST_EDITS_DIR)).sort()) {
    const edits = readManifestEdits(source, component);
    if (!edits) continue;
    cpSync(editsDirOf(source, component), editsDirOf(clone, component), { recursive: true });
    const isKept = (argument: string): boolean => !IDENTITY_FLAGS.test(splitPair(argument)[0]);
    for (const argument of edits.args) {
      if (!isKept(argument))
        note(`The clone has its own keys, and not --${argument} of ${component}.`);
      if (splitPair(argument)[0] === "token-auth-file")
        note(`The credentials that ${argument} accepts are valid for both clusters.`);
    }
    const kept = {
      ...edits,
      args: edits.args.filter(isKept),
      removedFlags: edits.removedFlags.filter(isKept),
    };
    writeDurable(editsFileOf(clone, component), JSON.stringify(kept), 0o600);
  }
}
