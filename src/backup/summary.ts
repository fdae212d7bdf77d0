// Summarizes the contents and omissions of a backup for the user.

import { SIMULATED_VOLUMES_DIR } from "../api/rules/local-volumes.ts";
import { volumeNameOf } from "../cluster/model/node-layout.ts";
import { relativeKeyOf, type StoredObject, storePrefixOf } from "../cluster/model/stored-object.ts";
import { plural } from "../platform/plural.ts";
import { type Contents, contentsOf } from "./contents.ts";
import {
  type BackupHeader,
  type BackupPart,
  type IndexPart,
  isIndexPart,
  volumeDirectoryOf,
} from "./state.ts";

export const abbreviateList = (names: readonly string[]): string =>
  `${names.slice(0, 3).join(", ")}${names.length > 3 ? ", …" : ""}`;

/** JSON and protobuf both store the path as plain text. An encrypted volume counts as real. */
const isSimulatedVolume = ({ value }: StoredObject, name: string): boolean =>
  Buffer.from(value).includes(SIMULATED_VOLUMES_DIR + name);

function describeLack(missing: ReadonlyMap<string, string>, noun: string): string[] {
  const byReason = Map.groupBy(missing.keys(), (name) => missing.get(name)!);
  const lists = Array.from(byReason, ([why, names]) => `${names.join(", ")} (${why})`);
  return missing.size > 0 ? [`${plural(missing.size, noun)}: ${lists.join("; ")}`] : [];
}

/** Its methods describe the parts that `count` has passed on. */
export class Summary {
  #header!: BackupHeader;
  readonly #index: IndexPart[] = [];
  #objects = 0;
  /** The names of the real PersistentVolumes. */
  readonly #volumes: string[] = [];
  /** The names of those that have a directory in the backup. */
  readonly #local = new Set<string>();

  /** Counts the parts while passing them on. */
  async *count(parts: AsyncIterable<BackupPart>): AsyncGenerator<BackupPart> {
    for await (const part of parts) {
      if (part.type === "header") this.#header = part;
      else if (part.type === "objects") this.#countObjects(part.objects);
      else if (isIndexPart(part)) this.#index.push(part);
      const directory = volumeDirectoryOf(part);
      if (directory) this.#local.add(volumeNameOf(directory));
      yield part;
    }
  }

  get contents(): Contents {
    return contentsOf({ header: this.#header, index: this.#index });
  }

  describe(): string {
    const { hasImages, hasVolumes, localImages = [] } = this.#header;
    const far = this.#index.flatMap((part) => (part.type === "images" ? part.names : []));
    const images = hasImages ? localImages.length + far.length : 0;
    const counts = [
      plural(this.#objects, "object"),
      ...(images > 0 ? [plural(images, "image")] : []),
    ].join(", ");
    const saved = this.#saved.difference(this.#strays);
    return hasVolumes ? `${counts} and ${plural(saved.size, "volume")}` : counts;
  }

  backupNotes(): string[] {
    const omitted = `The data of ${plural(this.#omitted.length, "volume")} was left out.`;
    const strays = [...this.#strays].join(", ");
    return [
      ...(this.#omitted.length > 0 ? [omitted] : []),
      ...(strays
        ? [`The backup also has these directories, which belong to no volume: ${strays}.`]
        : []),
      ...this.#externalVolumes(),
    ];
  }

  /** Says which volumes and images belong in the backup and are not, and why. Undefined if it is complete. */
  describeMissing(): string | undefined {
    const { missing, missingImages } = this.contents;
    const kinds = [describeLack(missing, "volume"), describeLack(missingImages, "image")];
    return kinds.flat().join(", and ") || undefined;
  }

  /** @param areEmpty whether the volumes that were left out start empty */
  restoreNotes(areEmpty: boolean): string[] {
    const outcome = areEmpty
      ? "they are empty"
      : "their pods wait until you provide it, as 'kubun status' explains, or restore with --empty-volumes";
    const omitted = `The backup lacks the data of these volumes, so ${outcome}: ${this.#omitted.join(", ")}.`;
    const missing = this.describeMissing();
    return [
      ...(missing ? [`warning: the backup is incomplete. It lacks ${missing}.`] : []),
      ...(this.#omitted.length > 0 ? [omitted] : []),
      ...this.#externalVolumes(),
    ];
  }

  #countObjects(objects: readonly StoredObject[]): void {
    this.#objects += objects.length;
    const prefix = `${storePrefixOf(this.#header.cluster)}persistentvolumes/`;
    for (const object of objects) {
      if (!Buffer.from(object.key).toString().startsWith(prefix)) continue;
      const name = relativeKeyOf(object, prefix);
      if (!isSimulatedVolume(object, name)) this.#volumes.push(name);
    }
  }

  #externalVolumes(): string[] {
    const known = this.#local
      .union(this.contents.missing)
      .union(new Set(this.#header.volumes?.held));
    const names = this.#volumes.filter((name) => !known.has(name));
    const where = "outside this data directory, such as in a hostPath or with a CSI driver";
    return names.length > 0
      ? [
          `The data of ${plural(names.length, "volume")} is not in the backup, because it is ${where}: ${names.join(", ")}.`,
        ]
      : [];
  }

  get #saved(): Set<string> {
    const { volumes, missing } = this.contents;
    return this.#header.hasVolumes ? this.#local.union(volumes).difference(missing) : new Set();
  }

  /** What is saved, and is neither a PersistentVolume nor a path on a node. */
  get #strays(): Set<string> {
    const others = this.#saved.difference(new Set(this.#volumes));
    return new Set(others.values().filter((name) => !name.includes("/")));
  }

  get #omitted(): string[] {
    return this.#header.hasVolumes ? [] : this.#volumes.filter((name) => this.#local.has(name));
  }
}
