// The binder's metrics: counts of PVs and PVCs, and how long provisioners take.
import type * as core from "../../api/gen/core/v1.ts";
import { storageClassOf, volumeAnnotations } from "../../api/rules/volumes.ts";
import type { Informer } from "../../client/informer.ts";
import { countFamily, type Labels } from "../../platform/metrics.ts";
import type { ControllerContext } from "../framework/context.ts";

type Volume = core.PersistentVolume;
type Claim = core.PersistentVolumeClaim;

/** The plugins that upstream's binder knows. */
const inTreePlugins = {
  hostPath: "host-path",
  local: "local-volume",
  nfs: "nfs",
  iscsi: "iscsi",
  fc: "fc",
} as const;

function pluginOf({ spec }: Volume): string {
  if (spec.csi) return `kubernetes.io/csi:${spec.csi.driver}`;
  const found = Object.entries(inTreePlugins).find(([field]) => field in spec);
  return found ? `kubernetes.io/${found[1]}` : "N/A";
}

const isBound = ({ status }: Volume | Claim): boolean => status?.phase === "Bound";

const claimLabels = (claim: Claim): Labels => ({
  namespace: claim.metadata.namespace!,
  storage_class: storageClassOf(claim),
  volume_attributes_class: claim.spec.volumeAttributesClassName ?? "",
});

export function volumeCounts(volumes: readonly Volume[], claims: readonly Claim[]): string {
  const totals = volumes.map((volume) => ({
    plugin_name: pluginOf(volume),
    volume_mode: volume.spec.volumeMode ?? "Filesystem",
  }));
  const byState = ["bound", "unbound"].flatMap((state) => {
    const hasState = (object: Volume | Claim): boolean => isBound(object) === (state === "bound");
    return [
      countFamily(
        `pv_collector_${state}_pv_count`,
        `Number of ${state} PersistentVolumes, by StorageClass.`,
        volumes
          .filter(hasState)
          .map(({ spec }) => ({ storage_class: spec.storageClassName ?? "" })),
      ),
      countFamily(
        `pv_collector_${state}_pvc_count`,
        `Number of ${state} PersistentVolumeClaims, by namespace and class.`,
        claims.filter(hasState).map(claimLabels),
      ),
    ];
  });
  const help = "Number of PersistentVolumes, by plugin and volume mode.";
  return countFamily("pv_collector_total_pv_count", help, totals) + byState.join("");
}

/** The provisioner that an unbound PVC waits for. */
const awaitedProvisioner = (claim: Claim): string | undefined =>
  isBound(claim) ? undefined : claim.metadata.annotations?.[volumeAnnotations.provisioner];

/** The provisioner that has to delete a released PV. */
const awaitedDeleter = ({ metadata, spec, status }: Volume): string | undefined =>
  status?.phase === "Released" && spec.persistentVolumeReclaimPolicy === "Delete"
    ? (metadata.annotations?.[volumeAnnotations.provisionedBy] ?? "N/A")
    : undefined;

/** Records volume_operation_total_seconds, from the changes of PVCs and PVs. */
export function timeOperations(
  { clock, controllerMetrics }: ControllerContext,
  claims: Informer<Claim>,
  volumes: Informer<Volume>,
): void {
  /** By the object's UID. */
  const pending = new Map<string, { plugin: string; since: number }>();
  const note = ({ metadata }: Volume | Claim, plugin: string | undefined): void => {
    if (plugin === undefined) pending.delete(metadata.uid!);
    else pending.getOrInsert(metadata.uid!, { plugin, since: clock.elapsed() });
  };
  const finish = ({ metadata }: Volume | Claim, operation: string): void => {
    const started = pending.get(metadata.uid!);
    if (!started) return;
    pending.delete(metadata.uid!);
    const labels = { operation_name: operation, plugin_name: started.plugin };
    controllerMetrics?.volumeOperations.observe((clock.elapsed() - started.since) / 1000, labels);
  };
  const onClaim = (claim: Claim): void =>
    isBound(claim) ? finish(claim, "provision") : note(claim, awaitedProvisioner(claim));
  const onVolume = (volume: Volume): void => note(volume, awaitedDeleter(volume));
  claims.on({
    add: onClaim,
    update: (_, claim) => onClaim(claim),
    delete: (claim) => note(claim, undefined),
  });
  volumes.on({
    add: onVolume,
    update: (_, volume) => onVolume(volume),
    delete: (volume) => finish(volume, "delete"),
  });
}
