// The status conditions of a StorageVersionMigration and of its CRD (KEP-4192).
import type { FeatureGates } from "../../api/features/gates.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionStatus,
} from "../../api/gen/apiextensions/v1.ts";
import type { StorageVersionMigration } from "../../api/gen/storagemigration/v1.ts";
import { timestamp } from "../../api/rules/time.ts";

const reasons = {
  Running: "StorageVersionMigrationInProgress",
  Succeeded: "StorageVersionMigrationSucceeded",
  Failed: "StorageVersionMigrationFailed",
} as const;

/** The reasons and messages since 1.36. */
const explanations: Partial<
  Record<keyof typeof reasons | "Ended", { reason?: string; message: string }>
> = {
  Running: { reason: "MigrationRunning", message: "The migration is running" },
  Ended: { reason: "MigrationCompleted", message: "Migration completed" },
  Succeeded: { message: "Migration completed" },
};

export const isMigrationFinished = ({ status }: StorageVersionMigration): boolean =>
  status?.conditions?.some(
    (c) => (c.type === "Succeeded" || c.type === "Failed") && c.status === "True",
  ) ?? false;

/** Sets the condition `type`. A terminal condition also sets Running to False. */
export function withCondition(
  migration: StorageVersionMigration,
  type: keyof typeof reasons,
  now: number,
  gates: FeatureGates,
  failure = "",
): StorageVersionMigration {
  const lastTransitionTime = timestamp(now);
  const details = gates.has("MigrationConditionMessages") ? explanations : {};
  const before = (migration.status?.conditions ?? []).filter((c) => c.type !== type);
  const conditions = [
    ...before.map((c) =>
      c.type === "Running" ? { ...c, status: "False", lastTransitionTime, ...details.Ended } : c,
    ),
    {
      type,
      status: "True",
      lastTransitionTime,
      reason: reasons[type],
      message: failure,
      ...details[type],
    },
  ];
  return { ...migration, status: { ...migration.status, conditions } } as StorageVersionMigration;
}

/**
 * Whether an object was last written before a migration began. Uses BigInt, because resource
 * versions can exceed 2^53.
 */
export const predatesMigration = (
  resourceVersion: string | undefined,
  startVersion: string,
): boolean => BigInt(resourceVersion ?? 0) <= BigInt(startVersion);

const MIGRATING = "StorageMigrating";

/**
 * Returns the changes to a CRD's status when a migration of its objects starts or ends, or
 * undefined if there are none. Old versions are removed from storedVersions only if the CRD did not
 * change during the migration.
 */
export function crdStatus(
  { metadata: { generation }, spec, status }: CustomResourceDefinition,
  migration: string,
  state: keyof typeof reasons,
  now: number,
): CustomResourceDefinitionStatus | undefined {
  const all = status?.conditions ?? [];
  const conditions = (reason: string, message: string) => [
    ...all.filter(({ type }) => type !== MIGRATING),
    {
      type: MIGRATING,
      status: state === "Running" ? "True" : "False",
      lastTransitionTime: timestamp(now),
      reason,
      message,
      observedGeneration: generation,
    },
  ];
  const running = `Migration ${migration} is running`;
  if (state === "Running") return { conditions: conditions("MigrationRunning", running) };
  const runningCondition = all.find(
    ({ type, message }) => type === MIGRATING && message === running,
  );
  if (!runningCondition) return undefined;
  if (state === "Failed")
    return { conditions: conditions("MigrationFailed", "The migration has failed") };
  const succeeded = (detail: string) =>
    conditions("MigrationSucceeded", `The migration has succeeded ${detail}`);
  if (runningCondition.observedGeneration !== generation)
    return {
      conditions: succeeded(
        "but the stored versions have not been updated due to a generation mismatch",
      ),
    };
  const storedVersions = spec.versions.filter(({ storage }) => storage).map(({ name }) => name);
  return { conditions: succeeded("and the stored versions have been updated"), storedVersions };
}
