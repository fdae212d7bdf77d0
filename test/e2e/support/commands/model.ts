// What the clusters of a sequence must be like, as far as the commands have reported success.
import { type Machine, PROJECT } from "./machine.ts";

export interface Cluster {
  /** The same for clusters that have the same CA. */
  readonly lineage: symbol;
  readonly generation: number;
  /** Names of the Secrets and bound PVCs that were acknowledged. */
  readonly secrets: Set<string>;
  readonly claims: Set<string>;
  /** A copy's claims on data that it shares with its original. */
  readonly borrowed: Set<string>;
  /** Names of its Nodes, and of its control plane machines, dead ones included. */
  readonly nodes: Set<string>;
  readonly members: Set<string>;
}

/** The data directories of a machine, each with the flag that selects it. */
export const slots = {
  a: { dir: "/var/lib/kubun/clusters/a", flag: "--name a" },
  b: { dir: "/var/lib/kubun/clusters/b", flag: "--name b" },
  unnamed: { dir: `${PROJECT}/.kubun`, flag: `--data-dir ${PROJECT}/.kubun` },
  join: { dir: "/var/lib/kubun/join", flag: "--data-dir /var/lib/kubun/join" },
} as const;

export interface Place {
  readonly machine: Machine;
  readonly dir: string;
  readonly flag: string;
}

/** What a copy takes over from the data directory that it is made from. */
export interface Contents {
  cluster: Cluster;
  readonly node: string;
  readonly hasNode: boolean;
  /** Whether `kubun kind` created it, or its original. */
  readonly isKind?: boolean | undefined;
  /** The minor version of Kubernetes. */
  version: number;
  /** What was last written to each of its volumes, by path below the data directory. */
  readonly files: Map<string, string>;
}

/** One machine's part of a cluster. */
export interface Part extends Place, Contents {
  role: "first" | "control-plane" | "worker";
  isRunning: boolean;
  /** Set if it can only leave, or move to a newer generation. */
  fate?: "removed" | "superseded" | undefined;
  /** The control plane machines that it knows of. */
  knows: Set<Machine>;
  /** Of its main process, until a command is aimed at it. */
  pid?: number | undefined;
}

export class Model {
  parts: Part[] = [];
  readonly backups: (Contents & { file: string })[] = [];
  /**
   * Files that outlive every cluster: those of hostPath volumes, and of the volumes that a machine
   * kept when it left.
   */
  readonly lasting: { machine: Machine; path: string; text: string }[] = [];
  #counter = 0;

  next(): number {
    return ++this.#counter;
  }

  newCluster(node: string, hasNode: boolean): Cluster {
    const empty = {
      secrets: new Set<string>(),
      claims: new Set<string>(),
      borrowed: new Set<string>(),
    };
    return {
      lineage: Symbol(),
      generation: 0,
      ...empty,
      nodes: new Set(hasNode ? [node] : []),
      members: new Set([node]),
    };
  }

  /** A new generation with one control plane machine. */
  copyOf(
    { cluster, node, hasNode, isKind, version, files }: Contents,
    lineage = cluster.lineage,
  ): Contents {
    const { secrets, claims, nodes } = cluster;
    const borrowed = new Set([...claims].filter((name) => name.startsWith("shared")));
    const copy = {
      ...structuredClone({ secrets, claims, nodes }),
      lineage,
      generation: this.next(),
      borrowed,
      members: new Set([node]),
    };
    return { cluster: copy, node, hasNode, isKind, version, files: new Map(files) };
  }

  add(
    { machine, dir, flag }: Place,
    contents: Contents,
    role: Part["role"],
    isRunning: boolean,
  ): Part {
    const part: Part = { machine, dir, flag, ...contents, role, isRunning, knows: new Set() };
    this.parts.push(part);
    return part;
  }

  delete(part: Part): void {
    this.parts = this.parts.filter((other) => other !== part);
  }

  partsOn(machine: Machine): Part[] {
    return this.parts.filter((part) => part.machine === machine);
  }

  partsOf(cluster: Cluster): Part[] {
    return this.parts.filter((part) => part.cluster === cluster && !part.fate);
  }

  planesOf(cluster: Cluster): Part[] {
    return this.partsOf(cluster).filter(({ role }) => role !== "worker");
  }

  /** The control planes that run, if they are a quorum. */
  serversOf(cluster: Cluster): Part[] {
    const running = this.planesOf(cluster).filter(({ isRunning }) => isRunning);
    return running.length > cluster.members.size / 2 ? running : [];
  }

  get servers(): Part[] {
    return this.parts.filter((part) => this.serversOf(part.cluster).includes(part));
  }

  hasAllMembers(cluster: Cluster): boolean {
    return this.serversOf(cluster).length === cluster.members.size;
  }

  hasAllNodes(cluster: Cluster): boolean {
    return [...cluster.nodes].every((name) =>
      this.partsOf(cluster).some(({ node, isRunning }) => node === name && isRunning),
    );
  }

  /**
   * The servers of newer generations that machines can go to. A copy beside its original, in slot
   * b, has another port.
   */
  successorsOf({ cluster }: Part): Part[] {
    return this.servers.filter(
      (other) =>
        other.cluster.lineage === cluster.lineage &&
        other.cluster.generation > cluster.generation &&
        other.dir !== slots.b.dir,
    );
  }

  /** One that has taken the place of a machine that this part knows. */
  knownSuccessorOf(part: Part): Part | undefined {
    return this.successorsOf(part).find(
      ({ machine }) => machine !== part.machine && part.knows.has(machine),
    );
  }

  moveTo(cluster: Cluster, part: Part): void {
    Object.assign(part, { cluster, fate: undefined, isRunning: true, knows: new Set() });
    cluster.nodes.add(part.node);
    if (part.role !== "worker") cluster.members.add(part.node);
  }

  /** What running machines do by themselves. */
  settle(): void {
    for (const part of this.parts.filter(({ isRunning }) => isRunning)) {
      const successor = this.knownSuccessorOf(part);
      if (successor && part.role === "worker") this.moveTo(successor.cluster, part);
      else if (successor) Object.assign(part, { fate: "superseded", isRunning: false });
    }
    for (const part of this.parts.filter(
      ({ isRunning, cluster }) => isRunning && this.serversOf(cluster).length > 0,
    )) {
      const dead = [...part.knows].filter(({ name }) => part.cluster.members.has(name));
      part.knows = new Set([...dead, ...this.planesOf(part.cluster).map(({ machine }) => machine)]);
    }
  }
}
