// Summarizes the contents and omissions of a backup for the user.

import { SIMULATED_VOLUMES_DIR } from "../api/rules/local-volumes.ts";
import { NODE_DIR } from "../cluster/model/layout.ts";
import { volumeNameOf } from "../cluster/model/node-layout.ts";
import { relativeKeyOf, type StoredObject, storePrefixOf } from "../cluster/model/stored-object.ts";
import type { BackupPart } from "./state.ts";

const volumeDir = new RegExp(`^${NODE_DIR}/volumes/([^/]+)$`);

export const plural = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? "" : "s"}`;

export const abbreviateList = (names: readonly string[]): string =>
  `${names.slice(0, 3).join(", ")}${names.length > 3 ? ", …" : ""}`;

/** JSON and protobuf both store the path as plain text. An encrypted volume counts as real. */
const isSimulatedVolume = ({ value }: StoredObject, name: string): boolean =>
  Buffer.from(value).includes(SIMULATED_VOLUMES_DIR + name);

export class Summary {
  #objects = 0;
  #hasVolumes = false;
  /** Names of the real PersistentVolumes, and of those with a directory in the data directory. */
  readonly #volumes: string[] = [];
  #hasIsolatedNodes = false;
  readonly #local = new Set<string>();

  /** Counts the parts while passing them on. */
  async *count(parts: AsyncIterable<BackupPart>): AsyncGenerator<BackupPart> {
    let volumePrefix = "";
    for await (const part of parts) {
      if (part.type === "header") {
        this.#hasVolumes = part.hasVolumes;
        this.#hasIsolatedNodes = part.cluster.isolateNodes === true;
        volumePrefix = `${storePrefixOf(part.cluster)}persistentvolumes/`;
      }
      if (part.type === "entry" && part.kind === "directory") {
        const [, name] = volumeDir.exec(Buffer.from(part.path).toString()) ?? [];
        if (name) this.#local.add(volumeNameOf(name));
      }
      if (part.type === "objects") {
        this.#objects += part.objects.length;
        for (const object of part.objects) {
          if (!Buffer.from(object.key).toString().startsWith(volumePrefix)) continue;
          const name = relativeKeyOf(object, volumePrefix);
          if (!isSimulatedVolume(object, name)) this.#volumes.push(name);
        }
      }
      yield part;
    }
  }

  describe(): string {
    return `${plural(this.#objects, "object")}${this.#hasVolumes ? ` and ${plural(this.#local.size, "volume")}` : ""}`;
  }

  #externalVolumes(): string[] {
    const names = this.#volumes.filter((name) => !this.#local.has(name));
    const where = this.#hasIsolatedNodes
      ? "it is outside the provisioner's default directory. Unless it is in a mount of the machine, 'down --purge' deletes it, and a restored volume is empty"
      : "it is outside this data directory, such as on a joined machine or with a CSI driver, or has been lost";
    return names.length > 0
      ? [
          `The data of ${plural(names.length, "volume")} is not in the backup, because ${where}: ${abbreviateList(names)}.`,
        ]
      : [];
  }

  backupNotes(mayRunPods: boolean): string[] {
    const omittedNote = `The data of ${plural(this.#local.size, "volume")} is not in the backup; --volumes includes it.`;
    const consistencyNote =
      "Volumes were copied file by file while pods ran; for a consistent copy of a database, stop its pods first.";
    return [
      ...(this.#local.size === 0
        ? []
        : !this.#hasVolumes
          ? [omittedNote]
          : mayRunPods
            ? [consistencyNote]
            : []),
      ...this.#externalVolumes(),
    ];
  }

  restoreNotes(): string[] {
    const empty = `The backup was taken without --volumes, so these volumes are empty: ${abbreviateList([...this.#local])}.`;
    return [
      ...(this.#local.size > 0 && !this.#hasVolumes ? [empty] : []),
      ...this.#externalVolumes(),
    ];
  }
}
