// Helps a user whose backup lacks the namespace: it may be a typo, or an earlier backup has it.
import { UsageError } from "../../api/options/usage-error.ts";
import { type BackupLocation, listIfAllowed } from "../location.ts";
import { readAllStored } from "../prune.ts";
import type { BackupHeader } from "../state.ts";

export class NamespaceNotSaved extends UsageError {
  /** The message without its advice. */
  readonly fact: string;
  /** Of the backup's cluster. */
  readonly clusterId: string;

  constructor(
    { cluster, takenAt, namespaceUids }: BackupHeader,
    name: string,
    isTerminating: boolean,
  ) {
    const backup = `the backup of the cluster ${cluster.name ?? cluster.id} from ${takenAt}`;
    const fact = isTerminating
      ? `in ${backup}, ${name} is already being deleted`
      : `${backup} has no namespace ${name}`;
    const names = namespaceUids?.map(([each]) => each).join(", ");
    super(
      `${fact}: restore an earlier backup${names ? `, or one of its namespaces: ${names}` : ""}`,
    );
    this.fact = fact;
    this.clusterId = cluster.id;
  }
}

/**
 * The path of the newest backup in `location` that has the namespace, if one can be read.
 * @param clusterIds whose backups count, the preferred first
 */
export async function findBackupWith(
  location: BackupLocation,
  namespace: string,
  clusterIds: readonly string[],
): Promise<string | undefined> {
  const names = await listIfAllowed(location).catch(() => []);
  const backups = names.filter((name) =>
    /\.(backup|previous|incomplete|replaced)(-\d+)?$/.test(name),
  );
  const [found] = (await readAllStored(location, backups).catch(() => []))
    .filter(({ header }) => header.namespaceUids?.some(([name]) => name === namespace))
    .map(({ name, header }) => ({
      name,
      time: header.takenAt,
      rank: clusterIds.indexOf(header.cluster.id),
    }))
    .filter(({ rank }) => rank >= 0)
    .sort((a, b) => a.rank - b.rank || b.time.localeCompare(a.time));
  return found && location.displayPath(found.name);
}
