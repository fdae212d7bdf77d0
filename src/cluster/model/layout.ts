// What a data directory holds. `down --purge` deletes these entries; all else there is the user's.

interface Entry {
  /** Whether a backup includes the entry. */
  backup?: boolean;
  /** Whether a clone gets a copy. */
  clone?: boolean;
}

/** The first node's directory has no number. */
export const NODE_DIR = "node\\d*";
export const CONTROL_PLANE_DIR = "control-plane\\d+";
/**
 * Exists while a cluster is being created in the directory. If cluster.json is missing, the other
 * files are left from a failed attempt.
 */
export const RESTORE_MARKER = ".kubun-restoring";
/** Exists while members remain to be added to etcd. */
export const GROWTH_MARKER = "growing";
/** Has the files of the working settings while others are on trial. */
export const WORKING_FILES_DIR = "earlier-settings";
/** The last valid data of the ConfigMap coredns, which DNS serves while the ConfigMap is invalid. */
export const COREFILE_COPY = "corefile.json";
/** With a time appended, a directory of restored images that the nodes have yet to import. */
export const RESTORED_IMAGES_PREFIX = "restored-images-";
/** The objects and settings as they were before the last conversion. */
export const UPGRADE_BACKUP = "before-upgrade.backup";
/** In a restored cluster, the volumes of other machines, until their nodes have them. */
export const RESTORED_VOLUMES_DIR = "restored-volumes";
/** Says where those volumes went, and where the newer data of their nodes was set aside. */
export const DELIVERIES_FILE = "delivered-volumes.json";
/** Exists while the last backup is one that lacks some of its volumes or images. */
export const INCOMPLETE_BACKUP_FILE = "backup-incomplete.json";
/** In a clone, what its source uses: see source-use.ts. */
export const SOURCE_USE_FILE = "source-use.json";
/** In a restored cluster, the names of the images that its workloads had at the backup. */
export const BACKUP_IMAGES_FILE = "backup-images.json";

/**
 * Each row has a regular expression for each path component, and covers everything below it unless
 * a later row overrides it.
 */
const layout: Readonly<Record<string, Entry>> = {
  "cluster\\.json": {},
  "membership\\.json": {},
  "servers\\.json": {},
  "backup-status\\.json": {},
  "before-upgrade\\.backup": {},
  "backup-volumes\\.json": {},
  "backup-incomplete\\.json": {},
  "admin\\.kubeconfig(\\.lock)?": {},
  [GROWTH_MARKER]: {},
  "\\.kubun-restoring": {},
  "\\.kubun-processes": {},
  log: {},
  history: {},
  // Backups and clones read etcd's objects, not its files.
  "etcd(\\.recovering|\\.before-recovery|\\.restoring-\\w+)?": {},
  "etcd\\.(incoming(\\.restoring-\\w+)?|replaced-[\\w-]+)": {},
  [CONTROL_PLANE_DIR]: {},
  pki: { backup: true },
  // etcd's certificates are not backed up, because a restored cluster has different etcd members.
  "pki/etcd": {},
  "spec-files": { backup: true, clone: true },
  [WORKING_FILES_DIR]: {},
  "manifest-edits": { backup: true, clone: true },
  "corefile\\.json": { backup: true, clone: true },
  [`${RESTORED_IMAGES_PREFIX}\\d+`]: { backup: true, clone: true },
  [RESTORED_VOLUMES_DIR]: { backup: true, clone: true },
  "source-use\\.json": { backup: true, clone: true },
  "backup-images\\.json": {},
  "delivered-volumes\\.json": {},
  registry: { backup: true, clone: true },
  // The names of its images have the port in them.
  "registry/port": { backup: true },
  "registry/uploads": {},
  "runtime-fs(\\.img)?": {},
  // Node directories are not copied: a clone gets only their images and volumes.
  [NODE_DIR]: {},
  [`${NODE_DIR}/volumes`]: { backup: true, clone: true },
  // An isolated node's own files. Only those that workloads mount are copied.
  [`${NODE_DIR}/(root|overlays)`]: { backup: true, clone: true },
  // The kubelet's records of who may use which image.
  [`${NODE_DIR}/kubelet/image_manager`]: { clone: true },
};

const exactly = (pattern: string): RegExp => new RegExp(`^${pattern}$`);

const rows = Object.entries(layout).map(([path, entry]) => ({
  ...entry,
  parts: path.split("/").map(exactly),
}));

/**
 * Whether kubun creates a top-level entry of this name. The temporary files of atomic writes count.
 */
export const isClusterFile = (name: string): boolean =>
  rows.some(({ parts }) => parts[0]!.test(name.replace(/\.\d+[.~]\d+\.tmp$/, "")));

export const isNodeDir = (name: string): boolean => exactly(NODE_DIR).test(name);
export const isControlPlaneDir = (name: string): boolean => exactly(CONTROL_PLANE_DIR).test(name);

/**
 * Whether a backup or a clone includes this path, or anything under it. The path is relative to the
 * data directory.
 */
export function isIncludedIn(operation: keyof Entry, path: string): boolean {
  const names = path.split("/");
  const matchingRows = rows.filter(({ parts }) =>
    parts.every((part, i) => i >= names.length || part.test(names[i]!)),
  );
  return (
    Boolean(matchingRows.findLast(({ parts }) => parts.length <= names.length)?.[operation]) ||
    matchingRows.some((row) => row.parts.length > names.length && row[operation])
  );
}
