// Keeps a copy that runs beside its source from the source's data and ports.
import { randomInt } from "node:crypto";
import type * as batch from "../api/gen/batch/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import { UsageError } from "../api/options/usage-error.ts";
import { localPathOf } from "../api/rules/local-volumes.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { readIngressPorts } from "../cluster/model/ingress-ports.ts";
import {
  hostNetworkImagesOf,
  hostPortsOf,
  placeOf,
  readSourceUse,
  type SourceUse,
  writableVolumesOf,
  writeSourceUse,
} from "../cluster/model/source-use.ts";
import { relativeKeyOf, type StoredObject, storePrefixOf } from "../cluster/model/stored-object.ts";
import { readText } from "../platform/files.ts";
import { editAll } from "./encryption.ts";
import { decodeStoredObject, editStoredObject } from "./separate.ts";
import { podsOf, WORKLOAD_KEY } from "./workloads.ts";

/** The API server rebuilds this bitmap from the Services if it is missing. */
const NODE_PORT_BITMAP = "ranges/servicenodeports";
const DEFAULT_NODE_PORTS = "30000-32767";

const nodePortsOf = ({ spec }: core.Service): number[] =>
  [spec?.healthCheckNodePort, ...(spec?.ports ?? []).map(({ nodePort }) => nodePort)].filter(
    (port): port is number => Boolean(port),
  );

export interface SeparationOptions {
  /** The value of `shareFlag`. */
  share?: readonly string[] | undefined;
  /** Set if only this namespace is the copy. */
  namespace?: string | undefined;
  /** Other Services of the source, whose node ports are avoided too. */
  otherServices?: readonly core.Service[];
  dryRun?: boolean;
  note(line: string): void;
}

/** Whether a `Separation` reads the objects at this path. */
const isRead = (path: string): boolean =>
  WORKLOAD_KEY.test(path) || /^(persistentvolumes|services\/specs|ranges)\//.test(path);

/** Give it each object with `survey`, then each with `edit`, and then call `finish`. */
class Separation {
  readonly #source: ClusterFile;
  readonly #options: SeparationOptions;
  readonly #shared: readonly string[];
  readonly #prefix: string;
  readonly #places = new Set<string>();
  /** The places that pods are expected to write to, for the user. */
  readonly #written = new Set<string>();
  readonly #hostPorts = new Set<string>();
  readonly #hostNetworkImages = new Set<string>();
  /** The source's node ports. Each gets the copy's once that is chosen. */
  readonly #nodePorts = new Map<number, number | undefined>();
  #nodePortRange = DEFAULT_NODE_PORTS;
  #hasMovedPorts = false;
  readonly #suspended: string[] = [];
  readonly #withExternalIps: string[] = [];

  constructor(source: ClusterFile, options: SeparationOptions) {
    this.#source = source;
    this.#options = options;
    // Isolated nodes have their own ports.
    this.#shared = [...(options.share ?? []), ...(source.isolateNodes ? ["ports"] : [])];
    this.#prefix = storePrefixOf(source);
  }

  survey(object: StoredObject): void {
    const path = relativeKeyOf(object, this.#prefix);
    for (const pod of podsOf([object], this.#prefix)) this.#surveyPod(pod);
    if (path.startsWith("persistentvolumes/")) this.#surveyVolume(decodeStoredObject(object));
    if (path === NODE_PORT_BITMAP)
      this.#nodePortRange =
        decodeStoredObject<core.RangeAllocation>(object)?.range ?? DEFAULT_NODE_PORTS;
    const service = path.startsWith("services/specs/") && decodeStoredObject<core.Service>(object);
    for (const port of service ? nodePortsOf(service) : []) this.#nodePorts.set(port, undefined);
  }

  edit(object: StoredObject): StoredObject {
    const path = relativeKeyOf(object, this.#prefix);
    if (path.startsWith("cronjobs/") && this.#separates("cronjobs"))
      return editStoredObject<batch.CronJob>(object, (job) => this.#suspend(job));
    if (!path.startsWith("services/specs/") || !this.#separates("ports")) return object;
    this.#chooseNodePorts();
    return editStoredObject<core.Service>(object, (service) => this.#movePorts(service));
  }

  /** Writes the record that the copy's nodes read. Returns the objects that the copy keeps. */
  finish(objects: readonly StoredObject[], dirs: { source: string; copy: string }): StoredObject[] {
    const { namespace, dryRun, note } = this.#options;
    const use = this.#recordOf(dirs.source, readSourceUse(dirs.copy, namespace));
    if (!dryRun) writeSourceUse(dirs.copy, use, namespace);
    for (const line of this.#notes(use)) note(line);
    const isOutdated = (object: StoredObject): boolean =>
      this.#hasMovedPorts && relativeKeyOf(object, this.#prefix) === NODE_PORT_BITMAP;
    return objects.filter((object) => !isOutdated(object));
  }

  #separates(what: string): boolean {
    return !this.#shared.includes(what);
  }

  #surveyPod(pod: core.Pod): void {
    const writable = writableVolumesOf(pod);
    for (const volume of pod.spec.volumes ?? []) {
      const place = placeOf(volume, !this.#source.isolateNodes);
      // A monitoring agent that reads the whole machine has no data there.
      if (place === undefined || (place === "/" && !writable.includes(volume))) continue;
      this.#places.add(place);
      if (writable.includes(volume)) this.#written.add(place);
    }
    for (const port of hostPortsOf(pod)) this.#hostPorts.add(port);
    for (const image of hostNetworkImagesOf(pod)) this.#hostNetworkImages.add(image);
  }

  #surveyVolume(volume: core.PersistentVolume | undefined): void {
    // The copy has its own directory for such a volume, wherever its data directory is.
    if (!volume || localPathOf(volume, "/node/volumes") !== volume.spec.local?.path) return;
    const place = placeOf(volume.spec, !this.#source.isolateNodes);
    if (place === undefined) return;
    this.#places.add(place);
    if (volume.spec.claimRef) this.#written.add(place);
  }

  #suspend(job: batch.CronJob): batch.CronJob | undefined {
    if (job.spec.suspend) return undefined;
    this.#suspended.push(`${job.metadata.namespace}/${job.metadata.name}`);
    return { ...job, spec: { ...job.spec, suspend: true } };
  }

  /** At random, so that the clones of one source differ from each other too. */
  #chooseNodePorts(): void {
    if (this.#hasMovedPorts || this.#nodePorts.size === 0) return;
    const [from = 0, to = 0] = this.#nodePortRange.split("-").map(Number);
    const all = Array.from({ length: to - from + 1 }, (_, i) => from + i);
    const others = new Set(this.#options.otherServices?.flatMap(nodePortsOf));
    const free = all.filter((port) => !this.#nodePorts.has(port) && !others.has(port));
    if (free.length < this.#nodePorts.size)
      throw new UsageError(
        `the node ports ${this.#nodePortRange} are too few for both clusters: pass --share=ports`,
      );
    for (const port of this.#nodePorts.keys())
      this.#nodePorts.set(port, free.splice(randomInt(free.length), 1)[0]);
    this.#hasMovedPorts = true;
  }

  #movePorts(service: core.Service): core.Service | undefined {
    const { metadata, spec } = service;
    if (spec.externalIPs?.length)
      this.#withExternalIps.push(`${metadata.namespace}/${metadata.name}`);
    else if (nodePortsOf(service).length === 0) return undefined;
    const moved = (port: number | undefined) => port && this.#nodePorts.get(port);
    return {
      ...service,
      spec: {
        ...spec,
        externalIPs: undefined,
        healthCheckNodePort: moved(spec.healthCheckNodePort),
        ports: spec.ports?.map((port) => ({ ...port, nodePort: moved(port.nodePort) })),
      },
    };
  }

  /** @param inherited what the source's own source uses */
  #recordOf(sourceDir: string, inherited: SourceUse | undefined): SourceUse {
    const { ingressHttpPort, ingressHttpsPort, registryPort, isolateNodes } = this.#source;
    const ownPorts = [
      ...Object.values(readIngressPorts(sourceDir)),
      ingressHttpPort,
      ingressHttpsPort,
      registryPort,
      Number(readText(`${sourceDir}/registry/port`)),
    ].filter((port): port is number => Boolean(port));
    const merged = <T>(kind: string, own: Iterable<T>, earlier: readonly T[] = []): T[] => [
      ...new Set([...(this.#separates(kind) ? own : []), ...earlier]),
    ];
    const places = [...this.#places, ...(isolateNodes ? [] : [sourceDir])];
    return {
      places: merged("volumes", places, inherited?.places),
      hostPorts: merged("ports", this.#hostPorts, inherited?.hostPorts),
      hostNetworkImages: merged("ports", this.#hostNetworkImages, inherited?.hostNetworkImages),
      ownPorts: [...new Set([...ownPorts, ...(inherited?.ownPorts ?? [])])],
    };
  }

  #notes({ hostPorts, hostNetworkImages }: SourceUse): string[] {
    const moves = [...this.#nodePorts].flatMap(([from, to]) => (to ? `${from} to ${to}` : []));
    const rows: [kind: string, what: string, items: readonly string[]][] = [
      ["volumes", "pods that would write to the source's data are held back", [...this.#written]],
      ["ports", "pods that would take the source's host ports are held back", hostPorts],
      ["ports", "pods of these images in the host's network are held back", hostNetworkImages],
      ["ports", "node ports have moved", moves],
      ["ports", "these Services have lost their external IPs", this.#withExternalIps],
      ["cronjobs", "these CronJobs are suspended", this.#suspended],
    ];
    return rows
      .filter(([kind, , items]) => this.#separates(kind) && items.length > 0)
      .map(
        ([kind, what, items]) => `warning: without --share=${kind}, ${what}: ${items.join(", ")}.`,
      );
  }
}

/**
 * Returns the objects for a clone, a restored cluster or a restored namespace, and records which of
 * its pods are held back.
 * @param dirs the data directories
 */
export async function keepApart(
  objects: readonly StoredObject[],
  source: ClusterFile,
  dirs: { source: string; copy: string },
  options: SeparationOptions,
): Promise<StoredObject[]> {
  // Simulated pods use nothing.
  if (source.runtime === "none") return [...objects];
  const separation = new Separation(source, options);
  const editEach = (edit: (object: StoredObject) => StoredObject) =>
    editAll(objects, source, dirs.copy, isRead, edit);
  await editEach((object) => {
    separation.survey(object);
    return object;
  });
  return separation.finish(await editEach((object) => separation.edit(object)), dirs);
}
