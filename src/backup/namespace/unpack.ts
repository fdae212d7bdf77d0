// Reads what one namespace needs from a backup, in a single pass.
import { existsSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { isNodeDir, RESTORED_IMAGES_PREFIX } from "../../cluster/model/layout.ts";
import {
  isEncrypted,
  relativeKeyOf,
  type StoredObject,
  storePrefixOf,
} from "../../cluster/model/stored-object.ts";
import { migrateRecord } from "../../migrations/cluster/mod.ts";
import { FORMAT, newerFormatMessage } from "../../migrations/format.ts";
import { temporaryDirectory } from "../../platform/temporary-directory.ts";
import { editEncrypted } from "../encryption.ts";
import { decodeStoredObject } from "../separate.ts";
import {
  type BackupHeader,
  type BackupPart,
  type FilePart,
  isFilePart,
  latin1,
  volumeDirectoryAt,
} from "../state.ts";
import { TreeWriter } from "../write-tree.ts";
import { NamespaceNotSaved } from "./other-backups.ts";

const VOLUME_KEY = "persistentvolumes/";
const DEFINITION_KEY = "apiextensions.k8s.io/customresourcedefinitions/";

export interface SavedNamespace {
  header: BackupHeader;
  namespace: core.Namespace;
  objects: KubeObject[];
  /** All PersistentVolumes, by name. */
  volumes: Map<string, core.PersistentVolume>;
  definitions: KubeObject[];
  /** The keys of the objects that cannot be decoded. */
  undecodable: string[];
}

/** What to unpack besides the objects. */
export interface Choice {
  /** The names of their directories. */
  volumes: ReadonlySet<string>;
  /** Takes the name of a top-level directory of images. */
  wantsImages(directory: string): boolean;
}

const isNeeded = (key: string, namespace: string): boolean =>
  key === `namespaces/${namespace}` ||
  key.startsWith(VOLUME_KEY) ||
  key.startsWith(DEFINITION_KEY) ||
  (key.split("/").slice(1).at(-2) === namespace && !key.startsWith("events/"));

/** The entries that may have the keys of encrypted objects. They precede all volumes and images. */
const isSetting = (top: string): boolean => /^(pki|spec-files|manifest-edits)$/.test(top);
const isData = (top: string): boolean => isNodeDir(top) || top.startsWith("restored-");

async function decode(
  stored: readonly StoredObject[],
  header: BackupHeader,
  name: string,
  settingsDir: string,
): Promise<SavedNamespace> {
  const cluster = migrateRecord(header.cluster, settingsDir);
  const plain = stored.filter((object) => !isEncrypted(object));
  const encrypted = stored.filter(isEncrypted);
  const count = plain.length;
  await editEncrypted(encrypted, cluster, settingsDir, (object) => plain[plain.push(object) - 1]!);
  const saved = { objects: [], volumes: new Map(), definitions: [], undecodable: [] } as Omit<
    SavedNamespace,
    "header" | "namespace"
  >;
  let namespace: core.Namespace | undefined;
  for (const each of [...plain, ...encrypted.slice(plain.length - count)]) {
    const key = relativeKeyOf(each, storePrefixOf(cluster));
    const object = decodeStoredObject<KubeObject>(each);
    if (!object?.metadata || !object.kind) saved.undecodable.push(key);
    else if (key === `namespaces/${name}`) namespace = object as core.Namespace;
    else if (key.startsWith(DEFINITION_KEY)) saved.definitions.push(object);
    else if (object.metadata.namespace === name) saved.objects.push(object);
    else if (key.startsWith(VOLUME_KEY))
      saved.volumes.set(object.metadata.name!, object as core.PersistentVolume);
  }
  if (!namespace || namespace.metadata.deletionTimestamp)
    throw new NamespaceNotSaved(header, name, namespace !== undefined);
  return { ...saved, header: { ...header, cluster }, namespace };
}

export interface Unpacked {
  saved: SavedNamespace;
  /** The directory with a volume's data. Undefined if the backup lacks it, or it was not chosen. */
  pathOf(directory: string): string | undefined;
  /** About what the file system could not store. */
  notes: string[];
}

/**
 * Returns only after the backup's last checksum has matched.
 * @param dir is empty, and gets the chosen volumes and images at their paths in the backup
 * @param choose is called once the objects are known
 */
export async function unpackNamespace(
  parts: AsyncIterable<BackupPart>,
  name: string,
  dir: string,
  choose: (saved: SavedNamespace) => Promise<Choice>,
): Promise<Unpacked> {
  using settingsDir = await temporaryDirectory("restore");
  using settings = new TreeWriter(settingsDir.path);
  using data = new TreeWriter(dir);
  const stored: StoredObject[] = [];
  const paths = new Map<string, string>();
  let header: BackupHeader | undefined;
  let known: { saved: SavedNamespace; choice: Choice } | undefined;
  let writer = data;

  async function afterSettings(): Promise<NonNullable<typeof known>> {
    if (!header) throw new Error("the backup has no Kubernetes objects");
    await settings.finish();
    const saved = await decode(stored, header, name, settingsDir.path);
    return { saved, choice: await choose(saved) };
  }

  function isChosen(path: string, { volumes, wantsImages }: Choice): boolean {
    const [top = "", second = "volumes"] = path.split("/", 2);
    if (top.startsWith(RESTORED_IMAGES_PREFIX)) return wantsImages(top);
    const volume = volumeDirectoryAt(path);
    if (volume === undefined) return isData(top) && second === "volumes";
    if (volumes.has(volume) && !paths.has(volume)) paths.set(volume, join(dir, path));
    return volumes.has(volume) && header!.hasVolumes;
  }

  async function addFile(part: FilePart): Promise<void> {
    if (part.type === "data") return writer.add(part);
    const path = part.type === "entry" ? latin1(part.path) : undefined;
    const top = path?.split("/", 1)[0];
    if (!known && top !== undefined && !isData(top)) {
      writer = settings;
      const isKey = isSetting(top) && stored.some(isEncrypted);
      return isKey ? settings.add(part) : settings.skip(part as never);
    }
    known ??= await afterSettings();
    writer = data;
    if (part.type === "discard") return data.add(part);
    // Before format 5, a precopy's volume is known only from its entry.
    const owner = part.type === "entry" ? path! : part.volume;
    const isWanted =
      owner === undefined
        ? known.choice.volumes.size > 0
        : isChosen(owner, known.choice) && (part.type === "entry" || !isNodeDir(owner));
    if (isWanted) data.add(part);
    else data.skip(part);
  }

  for await (const part of parts)
    if (part.type === "header") {
      if (part.cluster.format > FORMAT)
        throw new UsageError(newerFormatMessage("the backup", part.cluster.format));
      header = { ...part, cluster: migrateRecord(part.cluster) };
    } else if (part.type === "objects") {
      const prefix = storePrefixOf(header!.cluster);
      for (const object of part.objects)
        if (isNeeded(relativeKeyOf(object, prefix), name)) stored.push(object);
    } else if (isFilePart(part)) await addFile(part);
  known ??= await afterSettings();
  await data.finish();
  const pathOf = (directory: string): string | undefined => {
    const path = paths.get(directory);
    return path !== undefined && existsSync(path) ? path : undefined;
  };
  return { saved: known.saved, pathOf, notes: data.losses.notes() };
}
