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
import { readText } from "../../platform/files.ts";
import { temporaryDirectory } from "../../platform/temporary-directory.ts";
import { type Contents, contentsOf } from "../contents.ts";
import { editEncrypted } from "../encryption.ts";
import { decodeStoredObject } from "../separate.ts";
import {
  type BackupHeader,
  type BackupPart,
  type FilePart,
  type IndexPart,
  isFilePart,
  latin1,
  volumeDirectoryAt,
} from "../state.ts";
import { TreeWriter } from "../write-tree.ts";

const VOLUME_KEY = "persistentvolumes/";
const DEFINITION_KEY = "apiextensions.k8s.io/customresourcedefinitions/";

export interface SavedNamespace {
  header: BackupHeader;
  namespace: core.Namespace;
  objects: KubeObject[];
  /** All PersistentVolumes, by name. */
  volumes: Map<string, core.PersistentVolume>;
  /** The other cluster-scoped objects, and other namespaces' RoleBindings and Services. */
  outside: KubeObject[];
  /** The CRDs among them. */
  definitions: KubeObject[];
  /** Each object as it was stored, but decrypted. */
  stored: Map<KubeObject, StoredObject>;
  /** The certificate of its cluster's CA. */
  ca: string | undefined;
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

/** RESOURCE/NAME or GROUP/RESOURCE/NAME. */
const CLUSTER_SCOPED = /^(?!namespaces\/|minions\/|ranges\/)([^/]*\.[^/]*\/)?[^/.]+\/[^/]+$/;

const isOwn = (key: string, namespace: string): boolean =>
  key === `namespaces/${namespace}` ||
  (key.split("/").slice(1).at(-2) === namespace && !key.startsWith("events/"));

const isNeeded = (key: string, namespace: string): boolean =>
  isOwn(key, namespace) ||
  CLUSTER_SCOPED.test(key) ||
  /^(rolebindings|services\/specs)\//.test(key);

/** The entries with the CA and the keys of encrypted objects. They precede all volumes and images. */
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
  const saved: Omit<SavedNamespace, "header" | "namespace"> = {
    objects: [],
    volumes: new Map(),
    outside: [],
    definitions: [],
    stored: new Map(),
    ca: readText(join(settingsDir, "pki/ca.crt")),
    undecodable: [],
  };
  let namespace: core.Namespace | undefined;
  for (const each of [...plain, ...encrypted.slice(plain.length - count)]) {
    const key = relativeKeyOf(each, storePrefixOf(cluster));
    const object = decodeStoredObject<KubeObject>(each);
    if (!object?.metadata || !object.kind) {
      if (isOwn(key, name) || key.startsWith(VOLUME_KEY)) saved.undecodable.push(key);
      continue;
    }
    saved.stored.set(object, each);
    if (key.startsWith(DEFINITION_KEY)) saved.definitions.push(object);
    if (key === `namespaces/${name}`) namespace = object as core.Namespace;
    else if (object.metadata.namespace === name) saved.objects.push(object);
    else if (key.startsWith(VOLUME_KEY))
      saved.volumes.set(object.metadata.name!, object as core.PersistentVolume);
    else if (!object.metadata.deletionTimestamp) saved.outside.push(object);
  }
  if (!namespace || namespace.metadata.deletionTimestamp) {
    const fact = namespace ? `has ${name} as it was being deleted` : `has no namespace ${name}`;
    const names = header.namespaceUids?.map(([each]) => each).join(", ");
    throw new UsageError(
      `the backup of the cluster ${cluster.name ?? cluster.id} from ${header.takenAt} ${fact}: restore an earlier backup${names ? `, or one of its namespaces: ${names}` : ""}`,
    );
  }
  return { ...saved, header: { ...header, cluster }, namespace };
}

export interface Unpacked {
  saved: SavedNamespace;
  contents: Contents;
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
  const index: IndexPart[] = [];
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
      return isSetting(top) ? settings.add(part) : settings.skip(part as never);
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
    else index.push(part);
  known ??= await afterSettings();
  await data.finish();
  const pathOf = (directory: string): string | undefined => {
    const path = paths.get(directory);
    return path !== undefined && existsSync(path) ? path : undefined;
  };
  const contents = contentsOf({ header: header!, index: index.length > 0 ? index : undefined });
  return { saved: known.saved, contents, pathOf, notes: data.losses.notes() };
}
